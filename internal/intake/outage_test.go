package intake_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const plainStatuses = 100

// publishPlainThenRequest publishes numbered statuses without a reply subject, and then a request that
// must be told to retry.
func publishPlainThenRequest(t *testing.T, nc *nats.Conn) {
	t.Helper()
	for i := range plainStatuses {
		testkit.Must(t, nc.Publish("status.c1.engine", fmt.Appendf(nil, `{"text":"plain %d"}`, i)))
	}
	reply, err := nc.Request("status.c1.engine", []byte(`{"text":"request"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	if !strings.Contains(string(reply.Data), `"err_code":20030`) {
		t.Fatalf("the request got %s", reply.Data)
	}
}

func wantPlainStatuses(t *testing.T, stored *nats.Subscription) {
	t.Helper()
	for i := range plainStatuses {
		m, err := stored.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(m.Data), fmt.Sprintf(`"plain %d"`, i)) {
			t.Fatalf("status %d is %s", i, m.Data)
		}
	}
}

// outageUntil returns options with a stream that has no leader until over is set.
func outageUntil(over *atomic.Bool) intake.Options {
	return intake.Options{Outage: func() error {
		if over.Load() {
			return nil
		}
		return errors.New("no leader")
	}}
}

func TestPlainStatusesWaitForStream(t *testing.T) {
	t.Parallel()
	var over atomic.Bool
	h := newFixtureWithOptions(t, outageUntil(&over))
	stored := h.subscribe(t, "status.c1.engine")
	publishPlainThenRequest(t, h.service(t))
	if n := h.intake.Stats().Forwarded; n != 0 {
		t.Errorf("%d statuses were forwarded during the outage", n)
	}
	over.Store(true)
	wantPlainStatuses(t, stored)
}

func TestKeyRevokedDuringOutageStoresNothing(t *testing.T) {
	t.Parallel()
	var over atomic.Bool
	revoked := fakeSenders(func() *status.Error { return status.ErrUnavailable })
	h := newFixtureWithDeps(t, intake.Deps{Senders: revoked}, outageUntil(&over))
	publishPlainThenRequest(t, h.service(t))
	over.Store(true)
	testkit.Eventually(t, "all are discarded", func() bool { return h.intake.Stats().Dropped == plainStatuses })
}

func TestStopDuringOutageReportsLoss(t *testing.T) {
	t.Parallel()
	h := newFixtureWithOptions(t, outageUntil(new(atomic.Bool)))
	publishPlainThenRequest(t, h.service(t))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.intake.Stop(ctx); err == nil || !strings.Contains(h.log.String(), "dropped=100") {
		t.Errorf("Stop returned %v, and logged:\n%s", err, h.log)
	}
}

func TestPlainStatusesWaitForDirectory(t *testing.T) {
	t.Parallel()
	h := newFixtureWithOptions(t, intake.Options{DirectoryWait: testkit.WaitLimit})
	h.dir.mu.Lock()
	h.dir.uncached = map[status.ConversationID]bool{"c1": true}
	h.dir.mu.Unlock()
	h.dir.setError(directory.ErrUnavailable)
	stored := h.subscribe(t, "status.c1.engine")
	publishPlainThenRequest(t, h.service(t))
	h.dir.setError(nil)
	wantPlainStatuses(t, stored)
}

func TestStatusKeptDuringStartDoesNotOutliveItsConversation(t *testing.T) {
	t.Parallel()
	h := newFixtureWithOptions(t, intake.Options{})
	testkit.Must(t, h.intake.Stop(t.Context()))
	nc := enginetest.Connect(t, h.engine, natsconf.ComponentBroadcaster)
	entrance, err := intake.OpenEntrance(nc, h.engine.Node(), intake.EntranceOptions{Refusal: func() string { return "starting" }})
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	service := h.service(t)
	testkit.Must(t, service.Publish("status.c1.engine", []byte(`{"text":"for the former owner"}`)))
	publishPlainThenRequest(t, service)
	deletions := map[status.ConversationID]time.Time{"c1": time.Now()}
	publishPlainThenRequest(t, service)

	stored := h.subscribe(t, "status.c1.engine")
	var calls atomic.Int32
	deps := intake.Deps{Deletions: func(context.Context) (map[status.ConversationID]time.Time, error) {
		if calls.Add(1) == 1 {
			return nil, directory.ErrUnavailable
		}
		return deletions, nil
	}}
	started, err := intake.New(nc, h.engine.Node(), complete(deps, h.dir), intake.Options{Entrance: entrance})
	testkit.Must(t, err)
	testkit.Must(t, started.Start(t.Context()))
	defer started.Stop(t.Context())
	wantPlainStatuses(t, stored)
}

func TestFullEntranceRejectsRequestsAndReportsLoss(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	log := &logBuffer{}
	entrance, err := intake.OpenEntrance(nc, e.Node(), intake.EntranceOptions{MaxPendingBytes: 1000, Logger: slog.New(slog.NewTextHandler(log, nil))})
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	publishPlainThenRequest(t, enginetest.Dial(t, e, opts.Keys.Service))
	nc.Close()
	entrance.LogLosses()
	if text := log.String(); !strings.Contains(text, "dropping further ones") || !strings.Contains(text, "dropped=100") {
		t.Errorf("the log has:\n%s", text)
	}
}
