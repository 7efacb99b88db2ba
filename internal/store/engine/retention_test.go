//go:build integration

package engine_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server/ats"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// fill stores count statuses of equal size on each subject, alternating between subjects.
func fill(t *testing.T, e *engine.Engine, count int, subjects ...string) {
	t.Helper()
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	for i := range count {
		for _, subject := range subjects {
			publish(t, nc, "ingest."+subject, fmt.Sprintf("%03d", i))
		}
	}
}

// wantShrinkError starts an engine that must fail with a ShrinkError, and returns the error.
func wantShrinkError(t *testing.T, opts engine.Options) *streams.ShrinkError {
	t.Helper()
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	err = e.Start(t.Context())
	var shrink *streams.ShrinkError
	if !errors.As(err, &shrink) {
		enginetest.Stop(t, e)
		t.Fatalf("started with %+v: %v", opts.Retention, err)
	}
	return shrink
}

func TestLowerLimitWithoutLossNeedsNoAllowShrink(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	fill(t, e, 7, "c1.engine", "c1.tool", "c2.engine")
	before := statusState(t, e)
	enginetest.Stop(t, e)
	for _, r := range []streams.Retention{
		{MaxPerSubject: 7},       // exactly what is stored
		{MaxBytes: 1 << 20},      // more than is stored
		{MaxAge: 12 * time.Hour}, // longer than any status's age
		{MaxAge: 48 * time.Hour, MaxBytes: 2 << 30, MaxPerSubject: 20_000}, // raises all limits again
	} {
		opts.Retention = r
		e = enginetest.Start(t, opts)
		if after := statusState(t, e); after.Msgs != before.Msgs || after.FirstSeq != before.FirstSeq {
			t.Errorf("%+v dropped statuses: %d of %d are left", r, after.Msgs, before.Msgs)
		}
		enginetest.Stop(t, e)
	}
}

func TestLoweringPerSubjectLimitRequiresAllowShrink(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	fill(t, e, 7, "c1.engine", "c1.tool")
	fill(t, e, 6, "c2.engine")
	enginetest.Stop(t, e)
	opts.Retention.MaxPerSubject = 6
	err := wantShrinkError(t, opts)
	if want := "max_per_subject 6: 2 of 20 stored statuses would be deleted from 2 subjects, the largest of which has 7"; len(err.Losses) != 1 || err.Losses[0] != want {
		t.Errorf("refused with %q", err.Losses)
	}

	opts.Retention.MaxPerSubject = 0 // back to the default, to check that nothing was dropped
	e = enginetest.Start(t, opts)
	if got := statusState(t, e).Msgs; got != 20 {
		t.Errorf("got %d statuses after the rejected start", got)
	}
	enginetest.Stop(t, e)

	opts.Retention.MaxPerSubject, opts.AllowShrink = 6, true
	var log logtest.Log
	opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
	e = enginetest.Start(t, opts)
	got := statusState(t, e)
	for _, subject := range []string{"status.c1.engine", "status.c1.tool", "status.c2.engine"} {
		if got.Subjects[subject] != 6 {
			t.Errorf("%s has %d", subject, got.Subjects[subject])
		}
	}
	if got.FirstSeq != 3 { // sequences 1 and 2 were the oldest of their subjects
		t.Errorf("got first sequence %d, want 3", got.FirstSeq)
	}
	if !strings.Contains(log.String(), "statuses=2 left=18") {
		t.Errorf("logged %q", log.String())
	}
}

func TestLoweringByteLimitRequiresAllowShrink(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	for range 40 {
		publish(t, nc, "ingest.c1.engine", strings.Repeat("x", 60<<10))
	}
	before := statusState(t, e)
	enginetest.Stop(t, e)

	opts.Retention.MaxBytes = int64(before.Bytes)
	e = enginetest.Start(t, opts)
	if got := statusState(t, e).Msgs; got != 40 {
		t.Errorf("limit equal to the stored size: got %d statuses", got)
	}
	enginetest.Stop(t, e)

	opts.Retention.MaxBytes--
	err := wantShrinkError(t, opts)
	want := fmt.Sprintf("max_bytes %d: %d bytes are stored, and the oldest 1 would be deleted", before.Bytes-1, before.Bytes)
	if len(err.Losses) != 1 || err.Losses[0] != want {
		t.Errorf("refused with %q", err.Losses)
	}

	opts.AllowShrink = true
	e = enginetest.Start(t, opts)
	if got := statusState(t, e); got.Msgs != 39 || got.FirstSeq != 2 {
		t.Errorf("got %d statuses, first sequence %d", got.Msgs, got.FirstSeq)
	}
}

func TestLoweringAgeLimitRequiresAllowShrink(t *testing.T) {
	t.Parallel() // this test waits for statuses to age
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	fill(t, e, 3, "c1.engine", "c2.engine")
	fill(t, e, 1, "c1.tool")
	old := statusState(t, e)
	<-time.After(2 * time.Second)
	fill(t, e, 2, "c1.engine")
	all := statusState(t, e)
	enginetest.Stop(t, e)

	for range 5 { // retry if startup was so slow that the newer statuses expired too
		opts.Retention.MaxAge = time.Since(old.LastTime) - time.Millisecond
		err := wantShrinkError(t, opts)
		if time.Since(all.LastTime) > opts.Retention.MaxAge {
			continue
		}
		want := fmt.Sprintf("max_age %v: 7 of 9 stored statuses are older and would be deleted; the oldest is from %s",
			opts.Retention.MaxAge, old.FirstTime.UTC().Format(time.RFC3339))
		if len(err.Losses) != 1 || err.Losses[0] != want {
			t.Errorf("refused with %q, want %q", err.Losses, want)
		}
		break
	}
	opts.Retention.MaxAge = 0
	if got := statusState(t, enginetest.Start(t, opts)); got.Msgs != all.Msgs {
		t.Errorf("got %d of %d statuses after the rejected start", got.Msgs, all.Msgs)
	}
}

func TestLowerAgeLimitAppliesToOldAndNewStatuses(t *testing.T) {
	t.Parallel() // this test waits for statuses to age
	opts := enginetest.Options(t)
	var log logtest.Log
	opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
	e := enginetest.Start(t, opts)
	fill(t, e, 5, "c1.engine")
	// The clock that the server uses for ages may be one tick behind.
	<-time.After(time.Until(statusState(t, e).LastTime.Add(time.Second + 2*ats.TickInterval)))
	enginetest.Stop(t, e)

	opts.Retention.MaxAge, opts.AllowShrink = time.Second, true
	e = enginetest.Start(t, opts)
	if got := statusState(t, e); got.Msgs != 0 || got.LastSeq != 5 {
		t.Errorf("got %d statuses, last sequence %d", got.Msgs, got.LastSeq)
	}
	if !strings.Contains(log.String(), "statuses=5 left=0") {
		t.Errorf("logged %q", log.String())
	}
	fill(t, e, 1, "c1.engine")
	for deadline := time.Now().Add(20 * time.Second); statusState(t, e).Msgs != 0; {
		if time.Now().After(deadline) {
			t.Fatal("a new status did not expire")
		}
	}
}

func TestShrinkErrorListsEveryExceededLimit(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	for range 20 {
		publish(t, nc, "ingest.c1.engine", strings.Repeat("x", 60<<10))
	}
	enginetest.Stop(t, e)
	opts.Retention = streams.Retention{MaxBytes: 1 << 20, MaxPerSubject: 3}
	err := wantShrinkError(t, opts)
	if len(err.Losses) != 2 || !strings.Contains(err.Error(), "max_bytes 1048576: ") || !strings.Contains(err.Error(), "max_per_subject 3: 17 of 20 ") {
		t.Errorf("refused with %q", err)
	}
}
