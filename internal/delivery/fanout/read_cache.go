package fanout

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// SubscribeFromCache is like SubscribeAfter if the replay cache can deliver all statuses after
// pos in one batch; r then has them when it returns. Otherwise it is like Subscribe, and resumed
// is false.
func (f *Fanout) SubscribeFromCache(ctx context.Context, subject, sid string, r Receiver, pos streampos.Position) (s *Subscription, resumed bool, err error) {
	t, err := f.set.join(ctx, subject, "", topic.UserOf(r), true)
	if err != nil {
		return nil, false, err
	}
	if s = topic.NewSubscription(subject, "", sid, r); t.AddFromCache(s, pos) {
		return s, true, nil
	}
	defer t.Leave() // keeps the topic open for Subscribe
	s, err = f.Subscribe(ctx, subject, "", sid, r)
	return s, false, err
}

// Recall returns the statuses after pos from the replay cache, in order. It succeeds only if a
// topic has cached all of them, up to the sequences in newest. The result may include other
// subjects of the conversation.
func (f *Fanout) Recall(subject string, pos streampos.Position, newest map[string]uint64) ([]StoredStatus, bool) {
	subjects := []string{subject}
	if c, ok := status.ConversationOf(subject); ok {
		subjects = append(subjects, status.ConversationSubjects(c))
	}
	for _, candidate := range subjects {
		t := f.set.find(candidate)
		if t == nil || !t.IsOpen() || !t.HasCache() {
			continue
		}
		state, known := f.set.stateForCache()
		if !known {
			return nil, false
		}
		if all, ok := t.ReadCache(pos, state, newest); ok {
			f.set.counters().FromCache.Add(uint64(len(all)))
			return all, true
		}
	}
	return nil, false
}
