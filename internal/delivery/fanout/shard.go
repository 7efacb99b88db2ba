package fanout

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// arrival is what waits for a shard: a message of a feed, or a mark (see barrier.go).
type shardItem struct {
	upstream *upstream
	message  *topic.Message
}

func (a shardItem) isBarrier() bool { return a.message.Subject == "" }

// receive copies a message out of the connection's read buffer and queues it for the feed's
// shard. It runs in the read loop, which no receiver may hold up.
func (f *upstream) receive(in *inproc.Msg) {
	header, _ := natsproto.ParseHeader(in.Header) // delivered without headers if they are malformed
	select {
	case f.shard <- shardItem{f, f.set.factory.New(f.subjectOf(in.Subject), header, in.Data)}:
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
func (f *upstream) subjectOf(subject []byte) string {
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
func (s *upstreamSet) serve(shard <-chan shardItem) {
	all, scratch := make([]shardItem, 0, topic.MaxBatch), make([]*topic.Message, 0, topic.MaxBatch)
	for {
		select {
		case a := <-shard:
			all = fillBatch(append(all[:0], a), shard)
			if s.awaitAccessData(all) {
				s.dispatch(all, scratch)
			}
			clear(all)
		case <-s.shared.Context.Done():
			return
		}
	}
}

// batch appends what else waits for the shard.
func fillBatch(all []shardItem, shard <-chan shardItem) []shardItem {
	for len(all) < topic.MaxBatch {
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
func (s *upstreamSet) dispatch(all []shardItem, msgs []*topic.Message) {
	for i, first := range all {
		f := first.upstream
		if f == nil {
			continue
		}
		if f.key.queue != "" {
			if first.isBarrier() {
				s.releaseBarrier(first.message)
			} else {
				s.deliverToGroup(f.key, first.message)
			}
			continue
		}
		msgs = msgs[:0]
		var markers []*topic.Message // what stood before them is in run
		for j, a := range all[i:] {
			switch {
			case a.upstream != f:
				continue
			case a.isBarrier():
				markers = append(markers, a.message)
			default:
				msgs = append(msgs, a.message)
			}
			all[i+j].upstream = nil
		}
		if len(msgs) > 0 {
			s.observeSequence(msgs[len(msgs)-1].Sequence) // before anybody has it
		}
		if f.routed.Load() {
			f.Receive(msgs...)
		}
		clear(msgs)
		for _, m := range markers {
			s.releaseBarrier(m)
		}
	}
}
