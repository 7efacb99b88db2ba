//go:build release

package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var fullDiskTrials = flag.Int("fulldisk.trials", 20, "how often TestFollowerSurvivesDiskThatFillsAtOnce fills the disk")

// trialsPerProcess keeps the trials short. The watchdog waits twice as long after each recovery, up to a minute.
const trialsPerProcess = 4

// busyCluster has workers that change runs, and a publisher that floods one conversation.
type busyCluster struct {
	completed, flooded atomic.Int64
	wrong              atomic.Pointer[string] // the first reply that was neither a success nor temporary
}

// work starts, restarts and ends runs until ctx ends.
func (b *busyCluster) work(ctx context.Context, p httpPublisher, worker int) {
	for i := 0; ctx.Err() == nil; i++ {
		run := fmt.Sprintf("w%d-%d", worker, i)
		for _, request := range [][3]string{
			{"PUT", run, `{"attempt":1}`},
			{"PUT", run + "/questions/q", `{"attempt":1,"text":"Go on?"}`},
			{"PUT", run, `{"attempt":2}`},
			{"POST", run + "/end", `{"attempt":2,"state":"completed"}`},
		} {
			code, reply, _ := p.runRetried(ctx, request[0], request[1], request[2])
			if code != http.StatusOK && ctx.Err() == nil {
				b.wrong.CompareAndSwap(nil, new(fmt.Sprintf("%s: %d %s", request, code, reply)))
			}
		}
		b.completed.Add(1)
	}
}

func (b *busyCluster) awaitProgress(t *testing.T) {
	t.Helper()
	completed := b.completed.Load() + 50
	flooded := b.flooded.Load() + 500 // more than the stream holds
	testkit.Eventually(t, "runs and statuses are stored", func() bool { return b.completed.Load() > completed && b.flooded.Load() > flooded })
}

func startRunChanges(t *testing.T, s *statuswire) *busyCluster {
	b := &busyCluster{}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	jobs := newHTTPPublisher(t, s, "jobs")
	for worker := range 16 {
		running.Go(func() { b.work(ctx, jobs, worker) })
	}
	s.run(t, "conversation", "create", "flooded", "--owner", "alice")
	nc := connectAs(t, s, "service")
	large := fmt.Appendf(nil, `{"text":%q}`, strings.Repeat("x", 10_000))
	running.Go(func() {
		for ctx.Err() == nil {
			if ack, err := nc.Request("status.flooded.engine", large, time.Second); err == nil && status.ErrorOf(ack.Data) == nil {
				b.flooded.Add(1)
			}
		}
	})
	return b
}

// shrinkDisk takes the free space in one step, which no measurement can precede. The remount fails if the
// server has written more than the margin meanwhile.
func (s *statuswire) shrinkDisk(t *testing.T, marginKiB int) (free func()) {
	t.Helper()
	disk := filepath.Join(s.DataDir, "disk")
	const script = `for try in $(seq 1000); do
		mount --options-mode ignore -o remount,size=$(($(df -k --output=used "$0" | tail -1) + $1))k "$0" && exit
	done; exit 1`
	s.inNamespace(t, "sh", "-c", script, disk, fmt.Sprint(marginKiB))
	return func() { s.inNamespace(t, "mount", "--options-mode", "ignore", "-o", "remount,size=1g", disk) }
}

// A follower applies whatever its leader has accepted. A purge would deadlock it, and so would the
// compaction of a Raft log. It would then exit.
func TestFollowerSurvivesDiskThatFillsAtOnce(t *testing.T) {
	c := startCluster(t, 3, "--config", writeConfig(t, "retention { max_bytes: 4MB }\nruns { max_age: 1s }\n"))
	leaders := []*clusterNode{c.leader(t, "STATUS"), c.leader(t, "RUNS")}
	follower := c.Nodes[slices.IndexFunc(c.Nodes, func(n *clusterNode) bool { return !slices.Contains(leaders, n) })]
	testkit.Must(t, follower.Stop())
	follower.wrapper = smallDisk(t, follower.DataDir, 1024)
	follower.restart(t)
	load := startRunChanges(t, leaders[0].statuswire)
	viaFollower := newHTTPPublisher(t, follower.statuswire, "checks")

	for trial := range *fullDiskTrials {
		if trial > 0 && trial%trialsPerProcess == 0 {
			testkit.Must(t, follower.Stop())
			follower.restart(t)
		}
		began := time.Now()
		load.awaitProgress(t)
		free := follower.shrinkDisk(t, 16*(trial%8+1))
		follower.waitForBody(t, "/readyz", "is not writable")
		load.awaitProgress(t)
		free()

		follower.waitForBody(t, "/readyz", "ready\n")
		run := fmt.Sprint("after-", trial)
		viaFollower.mustRun(t, "PUT", run, "")
		viaFollower.mustRun(t, "POST", run+"/end", `{"state":"completed"}`)
		if wrong := load.wrong.Load(); wrong != nil {
			t.Fatalf("trial %d: %s", trial, *wrong)
		}
		t.Logf("trial %d took %v; %d runs and %d statuses so far", trial, time.Since(began).Round(time.Millisecond), load.completed.Load(), load.flooded.Load())
	}
}
