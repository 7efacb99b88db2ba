package certificate_test

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Like a wrong owner, a lack of descriptors ends without a change of the file. Unlike that, it also stops root.
func TestPairThatCouldNotBeReadIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ca := certificatetest.New(t, t.TempDir())
		s, log := startWithNewPair(t, dir, ca)
		ca.Write(t, dir, "two.example")
		var limit syscall.Rlimit
		testkit.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
		testkit.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
		wantCurrent(t, s, "one.example")
		testkit.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
		wantCurrent(t, s, "two.example")
		if n := strings.Count(log.String(), "keeping the current certificate"); n != 1 {
			t.Errorf("reported %d times: %s", n, log)
		}
	})
}
