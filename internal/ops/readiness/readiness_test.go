package readiness_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/ops/readiness"
)

func TestAnElectionChangesNothingAndWhatLastsLongerDoes(t *testing.T) {
	for _, clustered := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var waits string
			var storage, why, copies, views error
			var lostAt time.Time
			r := readiness.New(readiness.Sources{
				Waits:     func() string { return waits },
				Storage:   func() error { return storage },
				Lost:      func() (time.Duration, error) { return time.Since(lostAt), why },
				Copies:    func() error { return copies },
				Views:     func() error { return views },
				Clustered: clustered,
			})
			want := func(text string) {
				t.Helper()
				if got := fmt.Sprint(r.Err()); got != text {
					t.Errorf("in a cluster %v: %q, want %q", clustered, got, text)
				}
			}
			want("starting or stopping")
			waits = "b"
			want("waiting for b")
			r.Serving(true)
			want("<nil>")

			lostAt, why = time.Now(), errors.New("b is missing")
			time.Sleep(14 * time.Second)
			want("<nil>")
			time.Sleep(2 * time.Second)
			want("nothing has been stored for 16s: b is missing")
			why = nil
			want("<nil>")

			copies = errors.New("a copy is missing")
			want("a copy is missing")
			copies = nil

			views = errors.New("the directory is not up to date")
			if clustered {
				want("<nil>")
				time.Sleep(14 * time.Second)
				want("<nil>")
				views = nil
				want("<nil>")
				views = errors.New("the directory is not up to date")
				want("<nil>")
				time.Sleep(15 * time.Second)
			}
			want("the directory is not up to date")
			storage = errors.New("the disk is full")
			want("the disk is full")
			r.Serving(false)
			waits = ""
			want("starting or stopping")
		})
	}
}
