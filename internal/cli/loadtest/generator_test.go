package loadtest

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestScheduleCatchesUpAfterSlowEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, waits := time.Now(), 0
		var sentAt, dueAt []int64
		schedule := Schedule{Count: 5, Rate: 2, BeforeWait: func() error { waits++; return nil }}
		testkit.Must(t, schedule.Run(t.Context(), func(i int, due time.Time) error {
			sentAt, dueAt = append(sentAt, time.Since(start).Milliseconds()), append(dueAt, due.Sub(start).Milliseconds())
			if i == 1 {
				time.Sleep(1100 * time.Millisecond)
			}
			return nil
		}))
		if !slices.Equal(sentAt, []int64{0, 500, 1600, 1600, 2000}) || !slices.Equal(dueAt, []int64{0, 500, 1000, 1500, 2000}) || waits != 2 {
			t.Errorf("sent at %v ms, due at %v ms, %d waits", sentAt, dueAt, waits)
		}
	})
}

func TestScheduleStopsOnErrorOrCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		err := Schedule{Count: 5}.Run(t.Context(), func(int, time.Time) error { sent++; return io.EOF })
		if !errors.Is(err, io.EOF) || sent != 1 {
			t.Errorf("got %v after %d events, want EOF after 1", err, sent)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		sent = 0
		err = Schedule{Count: 5, Rate: 1}.Run(ctx, func(int, time.Time) error { sent++; return nil })
		if !errors.Is(err, context.DeadlineExceeded) || sent != 2 {
			t.Errorf("got %v after %d events, want a timeout after 2", err, sent)
		}
	})
}

func TestForEachLimitsConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		testkit.Must(t, ForEach(t.Context(), 6, 2, func(context.Context, int) error { time.Sleep(time.Second); return nil }))
		if elapsed := time.Since(start); elapsed != 3*time.Second {
			t.Errorf("6 calls of 1s, 2 at once, took %v", elapsed)
		}
	})
}

func TestForEachCancelsOtherCallsOnError(t *testing.T) {
	err := ForEach(t.Context(), 100, 2, func(ctx context.Context, i int) error {
		if i == 1 {
			return io.EOF
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want EOF", err)
	}
}

func TestFirstErrorIgnoresNilAndLaterErrors(t *testing.T) {
	var first FirstError
	for _, err := range []error{nil, io.EOF, io.ErrClosedPipe} {
		first.Record(err)
	}
	if !errors.Is(first.Err(), io.EOF) {
		t.Errorf("got %v, want EOF", first.Err())
	}
}
