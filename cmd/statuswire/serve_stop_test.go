package main

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestShutdownEndsAtItsLimitAlthoughStepHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 22 * time.Second
		began := time.Now()
		err := stopWithin(limit, func(context.Context) error {
			<-t.Context().Done()
			return nil
		})
		if took := time.Since(began); err == nil || took != limit {
			t.Errorf("got %v after %v, want an error after %v", err, took, limit)
		}
	})
}

func TestShutdownReportsStepThatTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := stopWithin(22*time.Second, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the step's error", err)
		}
	})
}
