package testkit_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// recorder keeps the failure message instead of failing the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatal(args ...any)                 { r.failure = fmt.Sprint(args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestMustFailsOnlyOnError(t *testing.T) {
	r := &recorder{TB: t}
	testkit.Must(r, nil)
	if r.failure != "" {
		t.Errorf("failed without an error: %s", r.failure)
	}
	testkit.Must(r, errors.New("disk full"))
	if r.failure != "disk full" {
		t.Errorf("failure = %q", r.failure)
	}
}

func TestEventuallyWaitsUpToWaitLimit(t *testing.T) {
	for after, want := range map[time.Duration]string{
		0:                               "",
		testkit.WaitLimit:               "",
		testkit.WaitLimit + time.Second: "timed out after 2m0s: a leader",
	} {
		synctest.Test(t, func(t *testing.T) {
			r, start := &recorder{TB: t}, time.Now()
			testkit.Eventually(r, "a leader", func() bool { return time.Since(start) >= after })
			if r.failure != want {
				t.Errorf("condition true after %v: failure = %q, want %q", after, r.failure, want)
			}
		})
	}
}

func TestPollRetriesAfterStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		if !testkit.Poll(func() bool {
			time.Sleep(2 * testkit.WaitLimit)
			calls++
			return calls == 2
		}) {
			t.Errorf("gave up after %d calls", calls)
		}
	})
}
