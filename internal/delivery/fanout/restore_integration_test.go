//go:build integration

package fanout_test

import (
	"errors"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRestoreIgnoresPositionFromOtherEpoch(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	r.store("c1", "engine", "1")
	r.restart(keepIdleOptions())
	pos := streampos.Position{Epoch: "another", After: 0}
	if err := r.fanout.Restore(t.Context(), map[string]streampos.Position{"status.c1.engine": pos}); err != nil {
		t.Fatal(err)
	}
	c := newCollector()
	if r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos); c.waitFor(t, 1) }) {
		t.Error("served from the cache")
	}
	if truncated := c.truncations(); truncated[1] != "1" {
		t.Errorf("got truncation notices %v", truncated)
	}
}

func TestTopicOpensAfterFailedRestore(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.restart(fanout.Options{Keep: never, Patience: time.Second})
	r.stream.setStateErr(errors.New("the stream is away"))
	if err := r.fanout.Restore(t.Context(), map[string]streampos.Position{"status.c1.engine": pos}); err == nil {
		t.Error("no error")
	}
	r.stream.setStateErr(nil)
	c := newCollector()
	testkit.Eventually(t, "subscribing succeeds", func() bool {
		_, err := r.fanout.SubscribeAfter(t.Context(), "status.c1.engine", "1", c, pos)
		return err == nil
	})
	c.waitFor(t, 1)
}
