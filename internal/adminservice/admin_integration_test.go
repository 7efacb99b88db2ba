//go:build integration

package adminservice_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestDeletePurgesInFlightStatuses(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{Settle: 2 * time.Second, Timeout: time.Minute}) // statuses stay in flight longer on a busy machine
	_, err := h.client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"})
	testkit.Must(t, err)
	js, err := jetstream.New(h.connectAs(t, natsconf.ComponentBroadcaster), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	// Each publisher looks up the conversation, pauses, and then stores a status.
	var stored atomic.Int64
	var publishers sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 4 {
		publishers.Go(func() {
			for ctx.Err() == nil {
				if _, err := h.dir.Conversation(ctx, "c1"); err != nil {
					return
				}
				time.Sleep(5 * time.Millisecond)
				if _, err := js.Publish(context.Background(), status.IngestSubject("c1", "engine"), []byte(`{"text":"x"}`)); err != nil {
					t.Error(err)
					return
				}
				stored.Add(1)
			}
		})
	}
	for stored.Load() < 20 {
		time.Sleep(time.Millisecond)
	}
	purged, err := h.client.Delete(t.Context(), "c1")
	testkit.Must(t, err)
	publishers.Wait()
	if left := h.stored(t, "c1"); left != 0 || int64(purged) != stored.Load() {
		t.Errorf("stored %d, purged %d, left %d", stored.Load(), purged, left)
	}
}
