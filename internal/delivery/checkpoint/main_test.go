package checkpoint_test

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// day is the lifetime of a checkpoint.
const day = 24 * time.Hour

func newStore(t testing.TB, opts checkpoint.Options) *checkpoint.Store {
	t.Helper()
	s, err := checkpoint.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func key(user, name string) checkpoint.Key {
	return checkpoint.Key{User: status.UserID(user), Name: "the-name-of-browser-tab-" + name}
}

func mustOpen(t testing.TB, s *checkpoint.Store, k checkpoint.Key) *checkpoint.Holder {
	t.Helper()
	h := s.Open(k)
	if h == nil {
		t.Fatalf("%v is not resumable", k)
	}
	return h
}

// setSequence sets a checkpoint with one subscription.
func setSequence(h *checkpoint.Holder, subject string, after uint64) {
	setWithSubscriptions(h, subject, after, 1)
}

func setWithSubscriptions(h *checkpoint.Holder, subject string, after uint64, subscriptions int) {
	h.Set(map[string]checkpoint.Checkpoint{subject: {Place: streampos.Position{After: after}, Subscriptions: int32(subscriptions)}})
}

// wantResumesFrom checks the sequences that successive calls of Take return for the subject. 0
// means no checkpoint.
func wantResumesFrom(t testing.TB, h *checkpoint.Holder, subject string, want ...uint64) {
	t.Helper()
	for i, after := range want {
		p, ok := h.Take(subject)
		if ok != (after != 0) || p.Place.After != after {
			t.Fatalf("subscription %d to %s resumes from %d (%v), want %d", i+1, subject, p.Place.After, ok, after)
		}
	}
}

func engineSubject(c int) string { return fmt.Sprintf("status.c%d.engine", c) }
