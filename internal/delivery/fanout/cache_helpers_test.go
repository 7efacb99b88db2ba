package fanout_test

import (
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// keepIdleOptions returns options under which idle topics never expire.
func keepIdleOptions() fanout.Options { return fanout.Options{Keep: never} }

// openIdleTopic subscribes to the subject, unsubscribes again and returns the subscription's
// position.
func (r *fixture) openIdleTopic(subject string) streampos.Position {
	r.t.Helper()
	s := r.subscribe(subject, "", newCollector())
	defer r.fanout.Unsubscribe(s)
	p, ok := r.fanout.Place(s)
	if !ok {
		r.t.Fatalf("%s has no position", subject)
	}
	return p
}

// waitTopicCurrent waits until the topic has delivered every stored status.
func (r *fixture) waitTopicCurrent(subject string) {
	r.t.Helper()
	s := r.subscribe(subject, "", newCollector())
	r.waitDelivered(s)
	r.fanout.Unsubscribe(s)
}

// servedFromCache reports whether the subscriptions that do resumes are served from the replay
// cache.
func (r *fixture) servedFromCache(do func()) bool {
	r.t.Helper()
	before := r.fanout.Stats()
	replays := r.stream.replayCount()
	do()
	var after fanout.Stats
	testkit.Eventually(r.t, "a cache hit or miss", func() bool {
		after = r.fanout.Stats()
		return after.Hits > before.Hits || after.Misses > before.Misses && r.stream.replayCount() > replays
	})
	if after.Hits > before.Hits && (after.Misses > before.Misses || r.stream.replayCount() > replays) {
		r.t.Fatalf("%+v, then %+v; %d replays", before, after, r.stream.replayCount()-replays)
	}
	return after.Hits > before.Hits
}
