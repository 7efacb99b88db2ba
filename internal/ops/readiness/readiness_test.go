package readiness_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/ops/readiness"
)

func TestReadinessToleratesElectionButNotLongerOutage(t *testing.T) {
	for _, clustered := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var waitingFor string
			var storage, cause, replicasErr, cachesErr error
			var lostAt time.Time
			r := readiness.New(readiness.Sources{
				WaitingFor: func() string { return waitingFor },
				Storage:    func() error { return storage },
				QuorumLoss: func() (time.Duration, error) { return time.Since(lostAt), cause },
				Replicas:   func() error { return replicasErr },
				Caches:     func() error { return cachesErr },
				Clustered:  clustered,
			})
			want := func(text string) {
				t.Helper()
				if got := fmt.Sprint(r.Err()); got != text {
					t.Errorf("clustered=%v: got %q, want %q", clustered, got, text)
				}
			}
			want("starting or stopping")
			waitingFor = "b"
			want("waiting for b")
			r.SetServing(true)
			want("<nil>")

			lostAt, cause = time.Now(), errors.New("b is missing")
			time.Sleep(14 * time.Second)
			want("<nil>")
			time.Sleep(2 * time.Second)
			want("nothing has been stored for 16s: b is missing")
			cause = nil
			want("<nil>")

			replicasErr = errors.New("a copy is missing")
			want("a copy is missing")
			replicasErr = nil

			cachesErr = errors.New("the directory is not up to date")
			if clustered {
				want("<nil>")
				time.Sleep(14 * time.Second)
				want("<nil>")
				cachesErr = nil
				want("<nil>")
				cachesErr = errors.New("the directory is not up to date")
				want("<nil>")
				time.Sleep(15 * time.Second)
			}
			want("the directory is not up to date")
			storage = errors.New("the disk is full")
			want("the disk is full")
			r.SetServing(false)
			waitingFor = ""
			want("starting or stopping")
		})
	}
}
