//go:build integration

package journal

import (
	"context"
	"testing"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// nats-server checks the precondition in different places for a replicated stream and a single one.
func TestNATSRejectionIncludesLastSequence(t *testing.T) {
	t.Parallel()
	const subject = "ingest.c1.engine"
	for _, options := range [][]engine.Options{{enginetest.Options(t)}, enginetest.Cluster(t, 0)} {
		nc := enginetest.Connect(t, enginetest.StartAll(t, options)[0], natsconf.ComponentBroadcaster)
		ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
		defer cancel()
		for want := uint64(0); want <= 20; want += 10 {
			if got, err := barrier(ctx, nc, subject); err != nil || got != want {
				t.Fatalf("%d nodes: got %d, %v; want %d", len(options), got, err, want)
			}
			for range 10 {
				testkit.Must(t, nc.Publish(subject, []byte("{}")))
			}
		}
	}
}
