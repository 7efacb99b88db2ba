package intake_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRejectsWithReasonWhileStreamCannotStore(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	h := newFixtureWithOptions(t, intake.Options{Storable: func() error {
		if failing.Load() {
			return errors.New("stream STATUS cannot store: no space left on device")
		}
		return nil
	}})
	js, err := jetstream.New(h.service(t))
	testkit.Must(t, err)
	publish := func(payload string) *jetstream.APIError {
		t.Helper()
		_, err := js.Publish(waitContext(t), "status.c1.engine", []byte(payload))
		var api *jetstream.APIError
		if err != nil && !errors.As(err, &api) {
			t.Fatal(err)
		}
		return api
	}
	failing.Store(true)
	if api := publish(`{"text":"hi"}`); api == nil || int(api.ErrorCode) != status.ErrUnavailable.ErrCode || !strings.Contains(api.Description, "no space left on device") {
		t.Errorf("got %+v", api)
	}
	// A permanent error takes precedence, because a retry would not help.
	if api := publish(`{}`); api == nil || int(api.ErrorCode) != status.ErrNoText.ErrCode {
		t.Errorf("a status without a text: %+v", api)
	}
	failing.Store(false)
	if api := publish(`{"text":"hi"}`); api != nil {
		t.Errorf("afterwards: %+v", api)
	}
}

func TestStreamFailureNotifiesWaitingPublishers(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	nc := h.service(t)
	before := time.Now()
	inbox := nc.NewRespInbox()
	replies, err := nc.SubscribeSync(inbox)
	testkit.Must(t, err)
	nextReply := func() string {
		t.Helper()
		m, err := replies.NextMsg(10 * time.Second)
		testkit.Must(t, err)
		return string(m.Data)
	}
	testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: inbox, Data: []byte(`{"text":"hi"}`)}))
	if got := nextReply(); !strings.Contains(got, `"seq":1`) {
		t.Fatalf("got %s", got)
	}
	h.intake.StreamFailed(time.Now().Add(time.Hour)) // the failure began after the publish
	h.intake.StreamFailed(before)
	testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: inbox, Data: []byte(`{"text":"hi"}`)}))
	if got := nextReply(); !strings.Contains(got, `"seq":2`) {
		t.Errorf("unexpected failure notice: %s", got)
	}
	h.intake.StreamFailed(before)
	if got := nextReply(); !strings.Contains(got, `"err_code":20030`) {
		t.Errorf("got %s", got)
	}

	testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: inbox, Data: []byte(`{"text":"hi"}`)}))
	if got := nextReply(); !strings.Contains(got, `"seq":3`) {
		t.Errorf("got %s", got)
	}
	h.intake.LeaderElected() // also notifies for acknowledged statuses
	if got := nextReply(); !strings.Contains(got, `"err_code":20030`) || !strings.Contains(got, "leader changed") {
		t.Errorf("got %s", got)
	}
}
