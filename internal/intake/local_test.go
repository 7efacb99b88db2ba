package intake_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func validate(t *testing.T, s *intake.Service, c status.ConversationID, cat status.Category) (*ingest.Status, *status.Error) {
	target := &ingest.Target{Conversation: c, Category: cat}
	return s.Local().Validate(t.Context(), ingest.Published{Target: target, Data: []byte(`{"text":"a"}`)})
}

// storeBurst stores n statuses in order, and returns the acknowledgements up to the first failure.
func storeBurst(t *testing.T, s *intake.Service, c status.ConversationID, n int) ([]ingest.Ack, *status.Error) {
	t.Helper()
	var burst []*ingest.Status
	for range n {
		valid, refusal := validate(t, s, c, "engine")
		if refusal != nil {
			t.Fatal(refusal)
		}
		burst = append(burst, valid)
	}
	var acks []ingest.Ack
	for _, outcome := range s.Local().StoreInOrder(burst, func() *status.Error { return nil }) {
		if outcome.Err != nil {
			return acks, outcome.Err
		}
		acks = append(acks, outcome.Ack)
	}
	return acks, nil
}

func TestLocalStoreStopsAtFirstFailure(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	h := newFixtureWithOptions(t, intake.Options{Storable: func() error {
		if calls.Add(1) == 3 {
			return errors.New("the disk is full")
		}
		return nil
	}})
	acks, refusal := storeBurst(t, h.intake, "c1", 5)
	if len(acks) != 2 || acks[1].Sequence != 2 || refusal == nil || !errors.Is(refusal, status.ErrUnavailable) {
		t.Fatalf("got %v, %v", acks, refusal)
	}
	if s := h.intake.Stats(); s.Received != 3 || s.Forwarded != 2 || s.Refused["unavailable"] != 1 {
		t.Errorf("stats: %+v", s)
	}
	if acks, refusal = storeBurst(t, h.intake, "c1", 3); refusal != nil || acks[0].Sequence != 3 {
		t.Errorf("the rest: %v, %v", acks, refusal)
	}
}

func (d *fakeDirectory) MayFindCategory(_ status.ConversationID, cat status.Category) bool {
	return cat == "late" || cat == "never"
}

// FindCategory adds the category "late", as if another node had just created it.
func (d *fakeDirectory) FindCategory(_ context.Context, id status.ConversationID, cat status.Category) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if cat == "late" {
		d.conversations[id] = directory.Conversation{ID: id, Owner: "ann", Categories: []status.Category{cat}}
	}
	return cat == "late"
}

func TestAcceptsCategoryJustAddedOnOtherNode(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	nc := h.service(t)
	replies, err := nc.SubscribeSync(nc.NewInbox())
	testkit.Must(t, err)
	for _, cat := range []string{"never", "engine", "late", "never", "engine"} {
		testkit.Must(t, nc.PublishRequest("status.c2."+cat, replies.Subject, []byte(`{"text":"a"}`)))
	}
	stored := 0
	for range 5 {
		m, err := replies.NextMsgWithContext(waitContext(t))
		testkit.Must(t, err)
		var r publishReply
		testkit.Must(t, json.Unmarshal(m.Data, &r))
		if r.Error == nil {
			stored++
		} else if !r.Error.Is(status.ErrUnknownCategory) || !strings.Contains(r.Error.Description, `"never"`) {
			t.Errorf("over NATS: %v", r.Error)
		}
	}
	if stored != 3 {
		t.Errorf("%d statuses were stored over NATS, want 3", stored)
	}
	for cat, known := range map[status.Category]bool{"late": true, "never": false} {
		_, refusal := validate(t, h.intake, "c1", cat)
		if (refusal == nil) != known {
			t.Errorf("%s: %v", cat, refusal)
		}
	}
}

func TestStreamFailedNotifiesLocalPublishers(t *testing.T) {
	t.Parallel()
	var h *fixture
	// Report the failure after the status is recorded and before it is sent.
	h = newFixtureWithOptions(t, intake.Options{Storable: func() error {
		h.intake.StreamFailed(time.Time{})
		return nil
	}})
	acks, refusal := storeBurst(t, h.intake, "c1", 1)
	if len(acks) != 0 || refusal == nil || !errors.Is(refusal, status.ErrUnavailable) {
		t.Fatalf("got %v, %v", acks, refusal)
	}
}
