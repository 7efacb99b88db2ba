package fanout

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
)

// serve delivers the messages of one shard.
func (s *feedSet) serve(shard <-chan *nats.Msg) {
	ms := make([]*nats.Msg, 0, topic.MaxRun)
	for {
		select {
		case m := <-shard:
			ms = batch(append(ms[:0], m), shard)
			if s.await(ms) {
				s.pass(ms)
			}
		case <-s.shared.Context.Done():
			return
		}
	}
}

// batch takes what waits for the shard into ms, which has first in it already.
func batch(ms []*nats.Msg, shard <-chan *nats.Msg) []*nats.Msg {
	for len(ms) < topic.MaxRun {
		select {
		case m := <-shard:
			ms = append(ms, m)
		default:
			return ms
		}
	}
	return ms
}

// pass hands each topic its messages of the batch, in order. Topics have no order
// among each other, but for those of one queue group.
func (s *feedSet) pass(ms []*nats.Msg) {
	for i, first := range ms {
		if first == nil {
			continue
		}
		if first.Sub.Queue != "" {
			if first.Subject == "" {
				s.passMark(first)
			} else {
				s.passQueued(first)
			}
			continue
		}
		var run []*topic.Message
		var marks []*nats.Msg // what stood before them is in run
		for j, m := range ms[i:] {
			switch {
			case m == nil || m.Sub != first.Sub:
				continue
			case m.Subject == "":
				marks = append(marks, m)
			default:
				run = append(run, topic.NewMessage(m))
			}
			ms[i+j] = nil
		}
		if len(run) > 0 {
			s.heard(run[len(run)-1].Sequence) // before anybody has it
		}
		if f, ok := s.bySub.Load(first.Sub); ok {
			f.(*feed).Take(run...)
		}
		for _, m := range marks {
			s.passMark(m)
		}
	}
}

// dropped notes that the NATS client had no room for messages of sub.
func (s *feedSet) dropped(sub *nats.Subscription) {
	if v, ok := s.bySub.Load(sub); ok {
		v.(*feed).NoteDropping()
	}
}
