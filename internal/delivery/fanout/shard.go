package fanout

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// arrival is what waits for a shard: a message of a feed, or a mark (see barrier.go).
type arrival struct {
	feed    *feed
	message *topic.Message
}

func (a arrival) isMark() bool { return a.message.Subject == "" }

// receive copies a message out of the connection's read buffer and queues it for the feed's
// shard. It runs in the read loop, which no receiver may hold up.
func (f *feed) receive(in *inproc.Msg) {
	header, _ := natsproto.ParseHeader(in.Header) // delivered without headers if they are malformed
	select {
	case f.shard <- arrival{f, f.set.maker.New(f.subjectOf(in.Subject), header, in.Data)}:
		f.overflowing = false
	default:
		if !f.overflowing && f.routed.Load() {
			f.overflowing = true
			f.NoteDropping()
			f.set.opts.Logger.Warn("delivery queue is full, dropping live messages", "subject", f.key.subject)
		}
	}
}

// maxSubjects is how many subjects of a wildcard are kept as strings. A conversation seldom
// uses more categories.
const maxSubjects = 16

// subjectOf returns the subject as a string, without allocating for one that came before.
func (f *feed) subjectOf(subject []byte) string {
	if string(subject) == f.key.subject {
		return f.key.subject
	}
	for _, known := range f.subjects {
		if string(subject) == known {
			return known
		}
	}
	added := string(subject)
	if len(f.subjects) < maxSubjects {
		f.subjects = append(f.subjects, added)
	}
	return added
}

// serve delivers the messages of one shard.
func (s *feedSet) serve(shard <-chan arrival) {
	all, run := make([]arrival, 0, topic.MaxRun), make([]*topic.Message, 0, topic.MaxRun)
	for {
		select {
		case a := <-shard:
			all = batch(append(all[:0], a), shard)
			if s.await(all) {
				s.pass(all, run)
			}
			clear(all)
		case <-s.shared.Context.Done():
			return
		}
	}
}

// batch appends what else waits for the shard.
func batch(all []arrival, shard <-chan arrival) []arrival {
	for len(all) < topic.MaxRun {
		select {
		case a := <-shard:
			all = append(all, a)
		default:
			return all
		}
	}
	return all
}

// pass hands each topic its messages of the batch, in order. Topics have no order
// among each other, but for those of one queue group. run is scratch space.
func (s *feedSet) pass(all []arrival, run []*topic.Message) {
	for i, first := range all {
		f := first.feed
		if f == nil {
			continue
		}
		if f.key.queue != "" {
			if first.isMark() {
				s.passMark(first.message)
			} else {
				s.passQueued(f.key, first.message)
			}
			continue
		}
		run = run[:0]
		var marks []*topic.Message // what stood before them is in run
		for j, a := range all[i:] {
			switch {
			case a.feed != f:
				continue
			case a.isMark():
				marks = append(marks, a.message)
			default:
				run = append(run, a.message)
			}
			all[i+j].feed = nil
		}
		if len(run) > 0 {
			s.heard(run[len(run)-1].Sequence) // before anybody has it
		}
		if f.routed.Load() {
			f.Take(run...)
		}
		clear(run)
		for _, m := range marks {
			s.passMark(m)
		}
	}
}
