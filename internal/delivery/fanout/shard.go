package fanout

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// shardItem is an entry in a shard's queue: a message of an upstream, or a barrier marker (see
// barrier.go).
type shardItem struct {
	upstream *upstream
	message  *topic.Message
}

func (i shardItem) isBarrier() bool { return i.message.Subject == "" }

// receive copies a message out of the connection's read buffer and queues it for the upstream's
// shard. It runs in the read loop and must not block.
func (u *upstream) receive(in *inproc.Msg) {
	header, _ := natsproto.ParseHeader(in.Header) // delivered without headers if they are malformed
	m := u.set.factory.New(u.subjectOf(in.Subject), header, in.Data)
	select {
	case u.shard <- shardItem{u, m}:
		u.overflowing = false
		if onQueued := u.set.opts.OnQueued; onQueued != nil {
			onQueued(len(u.shard))
		}
	default:
		if !u.overflowing && u.routed.Load() {
			u.overflowing = true
			u.noteDropFrom(m.Sequence)
			u.NoteDropping()
			u.set.opts.Logger.Warn("delivery queue is full, dropping live messages", "subject", u.key.subject)
		}
	}
}

// Queued returns the length of the longest delivery queue. It is 0 while delivery waits for access
// data, which slower publishing would not help.
func (f *Fanout) Queued() (longest int) {
	if f.set.awaiting.Load() > 0 {
		return 0
	}
	for _, shard := range f.set.shards {
		longest = max(longest, len(shard))
	}
	return longest
}

// maxSubjects limits the subjects interned per wildcard. A conversation rarely uses more
// categories.
const maxSubjects = 16

// subjectOf returns the subject as a string, without allocating if it is interned.
func (u *upstream) subjectOf(subject []byte) string {
	if string(subject) == u.key.subject {
		return u.key.subject
	}
	for _, known := range u.subjects {
		if string(subject) == known {
			return known
		}
	}
	added := string(subject)
	if len(u.subjects) < maxSubjects {
		u.subjects = append(u.subjects, added)
	}
	return added
}

// serve delivers the messages of one shard.
func (s *upstreamSet) serve(shard <-chan shardItem) {
	all := make([]shardItem, 0, topic.MaxBatch)
	scratch := make([]*topic.Message, 0, topic.MaxBatch)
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

// fillBatch appends the items already queued in the shard, up to topic.MaxBatch in total.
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

// dispatch passes each topic its messages from the batch, in order. There is no ordering
// between topics, except within a queue group. msgs is scratch space.
func (s *upstreamSet) dispatch(all []shardItem, msgs []*topic.Message) {
	for i, first := range all {
		f := first.upstream
		if f == nil {
			continue
		}
		if f.key.queue != "" {
			if first.isBarrier() {
				s.releaseBarrier(first.message)
			} else if !s.shared.IsDeleted(first.message) {
				s.deliverToGroup(f.key, first.message)
			}
			continue
		}
		msgs = msgs[:0]
		var markers []*topic.Message // released after msgs, which holds the messages before them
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
			s.observeSequence(msgs[len(msgs)-1].Sequence) // before any receiver sees it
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
