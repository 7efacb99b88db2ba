package fanout

import (
	"context"
	"iter"
	"slices"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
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
	for t, state := range f.set.cachingTopics(subject) {
		if all, ok := t.ReadCache(pos, state, newest); ok {
			f.set.counters().FromCache.Add(uint64(len(all)))
			return all, true
		}
	}
	return nil, false
}

// RecallBackward visits the cached statuses, newest first, until visit returns false. Like Recall, it
// needs the sequences in newest, and may include other subjects. isAll is true if it has visited all
// that the stream has.
func (f *Fanout) RecallBackward(subject, epoch string, newest map[string]uint64, visit func(StoredStatus) bool) (isAll bool) {
	for t, state := range f.set.cachingTopics(subject) {
		var visited uint64
		isAll = t.ReadCacheBackward(epoch, state, newest, func(st StoredStatus) bool {
			visited++
			return visit(st)
		})
		f.set.counters().FromCache.Add(visited)
		if isAll || visited > 0 {
			break
		}
	}
	return isAll
}

// Remember adds statuses from the stream to the replay cache of the subject's topic, if it has one.
// It ignores them while delivery is paused, because the cache is served without waiting.
func (f *Fanout) Remember(subject string, span recovery.Span) {
	if t := f.set.findCaching(subject); t != nil && f.set.hasAccessData() {
		t.ExtendCache(span)
	}
}

// cachingTopics iterates over the topics whose cache may have the subject's statuses, each with the
// stream state that validates it.
func (s *upstreamSet) cachingTopics(subject string) iter.Seq2[*upstream, recovery.StreamState] {
	subjects := []string{subject}
	if c, ok := status.ConversationOf(subject); ok {
		subjects = slices.Compact(append(subjects, status.ConversationSubjects(c)))
	}
	return func(yield func(*upstream, recovery.StreamState) bool) {
		for _, candidate := range subjects {
			t := s.findCaching(candidate)
			if t == nil {
				continue
			}
			if state, known := s.stateForCache(); !known || !yield(t, state) {
				return
			}
		}
	}
}

// findCaching returns the subject's topic, or nil unless it is open and has a replay cache.
func (s *upstreamSet) findCaching(subject string) *upstream {
	if t := s.find(subject); t != nil && t.IsOpen() && t.HasCache() {
		return t
	}
	return nil
}
