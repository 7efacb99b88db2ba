package intake_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestLocalStoreStopsAtFirstFailure(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	h := newFixtureWithOptions(t, intake.Options{Storable: func() error {
		if calls.Add(1) == 3 {
			return errors.New("the disk is full")
		}
		return nil
	}})
	sink := ingest.SinkOf(h.intake.Local())
	var burst []*nats.Msg
	for range 5 {
		m, refusal := sink.Check(t.Context(), ingest.Submission{Conversation: "c1", Category: "deploy", Payload: []byte(`{"text":"a"}`)})
		if refusal != nil {
			t.Fatal(refusal)
		}
		burst = append(burst, m)
	}
	acks, refusal := sink.Store(burst)
	if len(acks) != 2 || acks[1].Sequence != 2 || refusal == nil || !errors.Is(refusal, status.ErrUnavailable) {
		t.Fatalf("got %v, %v", acks, refusal)
	}
	if s := h.intake.Stats(); s.Received != 3 || s.Forwarded != 2 || s.Refused["unavailable"] != 1 {
		t.Errorf("stats: %+v", s)
	}
	if acks, refusal = sink.Store(burst[2:]); refusal != nil || acks[0].Sequence != 3 {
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
	nc, sink := h.service(t), ingest.SinkOf(h.intake.Local())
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
		_, refusal := sink.Check(t.Context(), ingest.Submission{Conversation: "c1", Category: cat, Payload: []byte(`{"text":"a"}`)})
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
	acks, refusal := ingest.SinkOf(h.intake.Local()).Store([]*nats.Msg{{Subject: status.IngestSubject("c1", "tool"), Data: []byte(`{"text":"a"}`)}})
	if len(acks) != 0 || refusal == nil || !errors.Is(refusal, status.ErrUnavailable) {
		t.Fatalf("got %v, %v", acks, refusal)
	}
}
