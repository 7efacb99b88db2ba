package streampos

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxStarts limits a list of starts, which is part of every report of the stream's state.
const maxStarts = 64

// Starts lists the starts of the servers that have used a stream, and judges positions by them (ADR 0012).
// It is immutable. A nil *Starts is an unknown list, which accepts no position.
type Starts struct {
	stream    string
	list      []start   // oldest first; never empty
	forgotten time.Time // no start that began later was dropped from the list
}

type start struct {
	epoch string
	// doubtful is true if the server had a sign that statuses before this start may be lost.
	doubtful bool
}

// NewStarts returns the list of a stream that has had only one epoch.
func NewStarts(epoch string) *Starts {
	return &Starts{stream: epoch, list: []start{{epoch: epoch}}, forgotten: time.UnixMilli(0)}
}

// Stream returns the stream's lasting identity, which is its first epoch.
func (s *Starts) Stream() string { return s.stream }

// Current returns the epoch of the latest start.
func (s *Starts) Current() string { return s.list[len(s.list)-1].epoch }

// Lists reports whether an epoch is in the list.
func (s *Starts) Lists(epoch string) bool { return s.index(epoch) >= 0 }

func (s *Starts) index(epoch string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.list, func(st start) bool { return st.epoch == epoch })
}

// Append returns the list with a new start, whose statuses follow the sequence last. doubtful says that
// the stream may once have had later ones. key signs the epoch.
func (s *Starts) Append(last uint64, doubtful bool, now time.Time, key []byte) *Starts {
	parent := s.list[0].epoch
	for _, st := range s.list {
		if firstOf(st.epoch) <= last {
			parent = st.epoch
		}
	}
	if earliest := Began(s.Current()).Add(time.Millisecond); now.Before(earliest) {
		now = earliest
	}
	next := *s
	next.list = append(slices.Clone(s.list), start{newEpoch(s.stream, parent, last+1, now, key), doubtful})
	for len(next.list) > maxStarts {
		next.dropOne()
	}
	return &next
}

// dropOne prefers a start without statuses, whose positions stay valid through its parent. A server
// that keeps crashing therefore resets nobody.
func (s *Starts) dropOne() {
	drop := 0
	for i := 1; i < len(s.list)-1; i++ {
		if firstOf(s.list[i].epoch) >= firstOf(s.list[i+1].epoch) {
			drop = i
			break
		}
	}
	if began := Began(s.list[drop].epoch); began.After(s.forgotten) {
		s.forgotten = began
	}
	s.list[drop+1].doubtful = s.list[drop+1].doubtful || s.list[drop].doubtful
	s.list = slices.Delete(s.list, drop, drop+1)
}

// Accepts reports whether the sequences up to seq still mean what they meant in an epoch. It does not
// know where the stream ends.
func (s *Starts) Accepts(epoch string, seq uint64) bool {
	return s.accepts(epoch, seq, func(start) bool { return true })
}

// KeepsEpochField is the field that the gateway adds to the history requests of a client that would take
// a new epoch for a reset, as @statuswire/client 0.9 does. The reply repeats the request's epoch.
const KeepsEpochField = "keeps_epoch"

// AcceptsKept is Accepts for a client that keeps its first epoch, and so has sequences of later starts
// under it. Only a doubtful start limits those.
func (s *Starts) AcceptsKept(epoch string, seq uint64) bool {
	return s.accepts(epoch, seq, func(st start) bool { return st.doubtful })
}

func (s *Starts) accepts(epoch string, seq uint64, limits func(start) bool) bool {
	i := s.index(epoch)
	if i < 0 && s != nil && hasFields(epoch) && seq < firstOf(epoch) { // the sequence is of an earlier start
		i = slices.IndexFunc(s.list, func(st start) bool { return parentDigest(st.epoch) == epoch[parentAt:randomAt] })
	}
	return i >= 0 && !slices.ContainsFunc(s.list[i+1:], func(st start) bool { return limits(st) && seq >= firstOf(st.epoch) })
}

// Renew returns p with the current epoch if it is valid, and otherwise unchanged.
func (s *Starts) Renew(p Position) Position {
	if s != nil && p.Epoch != s.Current() && s.Accepts(p.Epoch, p.Highest()) {
		p.Epoch = s.Current()
	}
	return p
}

// Surviving takes a sequence that was recorded at some time. It returns the highest sequence up to it that
// has not been used again since, as far as the server knows.
func (s *Starts) Surviving(seq uint64, recorded time.Time) uint64 {
	if s == nil {
		return seq
	}
	if Began(s.stream).After(recorded) {
		return 0
	}
	for _, st := range s.list {
		if st.doubtful && Began(st.epoch).After(recorded) {
			seq = min(seq, max(firstOf(st.epoch), 1)-1)
		}
	}
	return seq
}

// Undid reports whether an epoch proves that a copy of the data was put back: a server of this stream has
// signed it, and the list lacks it. The result has the start that followed marked as doubtful, and
// restored is the time of that start.
func (s *Starts) Undid(epoch string, key []byte) (marked *Starts, restored time.Time, ok bool) {
	began := Began(epoch)
	if s.Lists(epoch) || !began.After(s.forgotten) || !isSigned(epoch, s.stream, key) {
		return nil, time.Time{}, false
	}
	i := slices.IndexFunc(s.list, func(st start) bool { return Began(st.epoch).After(began) })
	if i < 0 { // this list may be outdated
		return nil, time.Time{}, false
	}
	next := *s
	next.list = slices.Clone(s.list)
	next.list[i].doubtful = true
	return &next, Began(s.list[i].epoch), true
}

const doubtfulMark = "?"

// String returns the stored form: the stream, the time up to which starts are forgotten, and the epochs.
func (s *Starts) String() string {
	fields := []string{s.stream, strconv.FormatInt(s.forgotten.UnixMilli(), 10)}
	for _, st := range s.list {
		if st.doubtful {
			st.epoch = doubtfulMark + st.epoch
		}
		fields = append(fields, st.epoch)
	}
	return strings.Join(fields, " ")
}

// ParseStarts reads the stored form of a list that ends with the epoch current. If the text is anything
// else, current is unrelated to it, and is the only epoch of the result.
func ParseStarts(text, current string) *Starts {
	fields := strings.Fields(text)
	if len(fields) < 3 {
		return NewStarts(current)
	}
	forgotten, err := strconv.ParseInt(fields[1], 10, 64)
	s := &Starts{stream: fields[0], forgotten: time.UnixMilli(forgotten), list: make([]start, len(fields)-2)}
	for i, field := range fields[2:] {
		s.list[i].epoch, s.list[i].doubtful = strings.CutPrefix(field, doubtfulMark)
	}
	if err != nil || s.Current() != current {
		return NewStarts(current)
	}
	return s
}
