package loadtest

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The building blocks in this file generate the load of this package and of package bench.

// Schedule paces events at a fixed rate. Due times count from the start of Run, so a late event
// is sent at once and does not delay the following ones.
type Schedule struct {
	// Count is the number of events.
	Count int
	// Rate is the number of events per second. Zero makes all events due at the start.
	Rate int
	// BeforeWait is called before each wait for the next event. It may be nil.
	BeforeWait func() error
}

// Run calls send for each event when it is due. It stops at the first error or when ctx is done.
func (s Schedule) Run(ctx context.Context, send func(i int, due time.Time) error) error {
	start := time.Now()
	for i := range s.Count {
		due := start
		if s.Rate > 0 { // whole seconds are added separately to avoid an overflow
			due = start.Add(time.Duration(i/s.Rate)*time.Second + time.Duration(i%s.Rate)*time.Second/time.Duration(s.Rate))
		}
		if time.Until(due) > 0 {
			if s.BeforeWait != nil {
				if err := s.BeforeWait(); err != nil {
					return err
				}
			}
			pause.For(ctx.Done(), time.Until(due))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := send(i, due); err != nil {
			return err
		}
	}
	return nil
}

// ForEach calls do for 0 to n-1, with at most limit calls running at once. The first error
// cancels the context passed to do, and is returned once all running calls have ended.
func ForEach(ctx context.Context, n, limit int, do func(ctx context.Context, i int) error) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for i := 0; i < n && groupCtx.Err() == nil; i++ {
		group.Go(func() error { return do(groupCtx, i) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

// FirstError keeps the first error it is given. The zero value is ready for concurrent use.
type FirstError struct{ first atomic.Pointer[error] }

// Record stores err unless it is nil or an error is already stored.
func (f *FirstError) Record(err error) {
	if err != nil {
		stored := err // only this copy escapes, so a nil error allocates nothing
		f.first.CompareAndSwap(nil, &stored)
	}
}

// Err returns the stored error, or nil.
func (f *FirstError) Err() error {
	if err := f.first.Load(); err != nil {
		return *err
	}
	return nil
}
