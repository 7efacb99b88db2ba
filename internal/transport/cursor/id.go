package cursor

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// ID is an event id: a stream sequence and the stream's epoch, which prevents the sequence from
// being applied to different data. A bare sequence is also a valid id, meaning "start after
// this".
//
// A sequence alone would claim too much when a status was lost on its way to the
// gateway and a newer one of another category was delivered before the gap was
// detected: a reconnecting client would never get the lost status. So an id can
// also carry a position for each category:
//
//	1053-d9fdx0sj3k3z-53.engine.53.tool.47
//
// This is the id of status 1053. Everything up to 1053 - 53 = 1000 has been
// delivered, engine up to 1000 + 53, tool up to 1000 + 47, and no other category
// beyond 1000.
type ID struct {
	seq   uint64
	epoch string                     // "" for none
	after uint64                     // everything up to here was delivered
	seen  map[status.Category]uint64 // per-category positions beyond after
}

// Of returns the id of a live or replayed message.
func Of(m *fanout.Message) ID { return idAt(m.Sequence, m.Epoch, m.Place()) }

// idAt returns the id with the given sequence that resumes after p.
func idAt(seq uint64, epoch string, p streampos.Position) ID {
	id := ID{seq: seq, epoch: epoch, after: p.After, seen: make(map[status.Category]uint64, len(p.Seen))}
	for subject, seq := range p.Seen {
		if _, category, err := status.ParseSubject(subject); err == nil {
			id.seen[category] = seq
		}
	}
	return id
}

// plainID returns the id of an event before which nothing is missing.
func plainID(seq uint64, epoch string) ID { return ID{seq: seq, epoch: epoch, after: seq} }

// Position returns the position at which a client that has received the event resumes.
func (id ID) Position(c status.ConversationID) streampos.Position {
	p := streampos.Position{Epoch: id.epoch, After: id.after, Seen: make(map[string]uint64, len(id.seen))}
	for category, seq := range id.seen {
		p.Seen[status.Subject(c, category)] = seq
	}
	return p
}

// Append appends the id as text.
func (id ID) Append(b []byte) []byte {
	b = strconv.AppendUint(b, id.seq, 10)
	if id.epoch == "" {
		return b
	}
	b = append(append(b, '-'), id.epoch...)
	if id.after >= id.seq && len(id.seen) == 0 {
		return b
	}
	b = strconv.AppendUint(append(b, '-'), id.seq-min(id.after, id.seq), 10)
	for _, category := range slices.Sorted(maps.Keys(id.seen)) {
		b = append(append(append(b, '.'), category...), '.')
		b = strconv.AppendUint(b, id.seen[category]-min(id.after, id.seq), 10)
	}
	return b
}

// maxIDCategories is more than the number of categories a conversation can have.
const maxIDCategories = 128

// Parse parses the format written by Append. It does not check that the epoch exists.
func Parse(text string) (id ID, ok bool) {
	seq, rest, hasEpoch := strings.Cut(text, "-")
	n, err := strconv.ParseUint(seq, 10, 64)
	if err != nil {
		return ID{}, false
	}
	epoch, positions, hasPositions := strings.Cut(rest, "-")
	id = plainID(n, epoch)
	switch {
	case !hasEpoch:
		return id, true
	case !isEpoch(epoch):
		return ID{}, false
	case !hasPositions:
		return id, true
	}
	return id.withPositions(strings.Split(positions, "."))
}

// withPositions parses the per-category positions into a copy of id.
func (id ID) withPositions(fields []string) (ID, bool) {
	back, err := strconv.ParseUint(fields[0], 10, 64)
	if err != nil || back > id.seq || len(fields)%2 == 0 || len(fields) > 2*maxIDCategories {
		return ID{}, false
	}
	id.after = id.seq - back
	id.seen = make(map[status.Category]uint64, len(fields)/2)
	for pair := range slices.Chunk(fields[1:], 2) {
		category, err := status.ParseCategory(pair[0])
		if err != nil {
			return ID{}, false
		}
		offset, err := strconv.ParseUint(pair[1], 10, 64)
		if err != nil || id.after+offset < id.after {
			return ID{}, false
		}
		id.seen[category] = id.after + offset
	}
	return id, true
}

func isEpoch(s string) bool {
	for _, c := range []byte(s) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') {
			return false
		}
	}
	return s != "" && len(s) <= streampos.MaxEpochBytes
}
