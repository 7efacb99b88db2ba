//go:build load

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestStressExecPassesGigabyteInBoundedMemory(t *testing.T) {
	r := newShellRig(t)
	job := r.start(t, `$EXEC --id big -- sh -c 'yes "a line of output" | head -c 999999996; echo END; grep VmHWM /proc/$PPID/status >&3' 3>&2 | wc -c`)
	job.want(t, 0, "1000000000\n", "VmHWM")
	var peakKiB int // getrusage would include the memory that this test had when it forked
	_, err := fmt.Sscanf(job.err.String(), "VmHWM: %d", &peakKiB)
	testkit.Must(t, err)
	peakMiB := peakKiB >> 10
	streamMiB := float64(len(r.texts(t, "engine"))) / (1 << 20)
	t.Logf("peak memory %d MiB, %.1f MiB of text in the status stream", peakMiB, streamMiB)
	if peakMiB >= 100 || streamMiB > 10 {
		t.Error("want less than 100 MiB of memory, and at most 10 MiB in the stream")
	}
	if !strings.HasSuffix(r.awaitRun(t, "big", status.RunCompleted).Parts["output"], "END\n") {
		t.Error("the run lacks the end of the output")
	}
}
