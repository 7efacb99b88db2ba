package intake_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestBarrierWaitsForQueuedStatuses(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	release := make(chan struct{})
	h.dir.mu.Lock()
	h.dir.beforeLookup = func(context.Context, status.ConversationID) { <-release }
	h.dir.mu.Unlock()
	nc := h.service(t)
	for range 10 {
		testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"text":"hi"}`)))
	}
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := h.intake.Barrier(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while the worker is blocked: got %v, want a timeout", err)
	}
	close(release)
	testkit.Must(t, h.intake.Barrier(waitContext(t)))
	if n := h.intake.Stats().Forwarded; n != 10 {
		t.Errorf("%d statuses were forwarded, want 10", n)
	}
}
