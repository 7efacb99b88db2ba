//go:build integration

package backup_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestBackupIncludesConcurrentlyUpdatedEntries(t *testing.T) {
	t.Parallel()
	const entries = 1000
	set := makeKeys(t)
	from, to := install(t, set), install(t, set)
	js, err := jetstream.New(enginetest.Connect(t, from.Engine, natsconf.ComponentDirectory), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	value := []byte(strings.Repeat("x", 8000))
	write := func(ctx context.Context, i int) error {
		_, err := js.Publish(ctx, "$KV.directory.c"+strconv.Itoa(i), value)
		return err
	}
	for i := range entries {
		testkit.Must(t, write(t.Context(), i))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for write(ctx, entries-1) == nil {
			continue
		}
	})
	file := from.takeBackup(t)
	stop()
	writer.Wait()
	testkit.Must(t, to.restore(t, file, false))
	if n := len(to.entries(t, engine.BucketDirectory)); n != entries {
		t.Errorf("%d of %d entries were restored", n, entries)
	}
}
