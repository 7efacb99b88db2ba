package intake_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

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
