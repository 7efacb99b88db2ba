//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// journalPurgeInterval is how often a server purges the journal of a run that writes.
const journalPurgeInterval = 2 * time.Second

// talkingJob writes ten words a second to the run "job" of c1.
type talkingJob struct {
	words atomic.Int64
	quit  chan struct{}
	ended chan error
	text  strings.Builder // complete once the job has ended
}

func startTalkingJob(t *testing.T, s *statuswire) *talkingJob {
	t.Helper()
	nc := connectAs(t, s, "service", nats.ReconnectWait(50*time.Millisecond), nats.MaxReconnects(-1))
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	j := &talkingJob{quit: make(chan struct{}), ended: make(chan error, 1)}
	go func() { j.ended <- publisher.Job(t.Context(), "c1", "job", j.talk) }()
	return j
}

func (j *talkingJob) talk(ctx context.Context, job *broadcaster.Job) (any, error) {
	for {
		select {
		case <-j.quit:
			return "done", nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
		word := fmt.Sprintf("word%d ", j.words.Add(1))
		if _, err := io.WriteString(io.MultiWriter(&j.text, job.Part("a")), word); err != nil {
			return nil, err
		}
	}
}

func (j *talkingJob) awaitWords(t *testing.T, more int) {
	t.Helper()
	want := j.words.Load() + int64(more)
	testkit.Eventually(t, "the job goes on", func() bool { return j.words.Load() >= want || len(j.ended) > 0 })
}

func (j *talkingJob) wantExactText(t *testing.T, s *statuswire) {
	t.Helper()
	close(j.quit)
	testkit.Must(t, <-j.ended)
	run := s.storedRun(t, "job")
	if run.State != status.RunCompleted || run.Parts["a"] != j.text.String() {
		t.Errorf("the job is %s with %q, want %q", run.State, run.Parts["a"], j.text.String())
	}
}

// newDoomedConversation has so many statuses that their tombstones need a new page of the disk.
func newDoomedConversation(t *testing.T, s *statuswire) {
	t.Helper()
	p := newHTTPPublisher(t, s, "doomed")
	for i := range 200 {
		p.wantPostCode(t, 200, fmt.Sprintf(`{"category":"engine","text":"%d"}`, i))
	}
}

// Each trial fills the disk at another moment between two purges. -count repeats them.
func TestJobSurvivesFullDisk(t *testing.T) {
	t.Parallel()
	for _, words := range []int{3, 8, 13, 18} {
		t.Run(fmt.Sprintf("after %d words", words), func(t *testing.T) {
			t.Parallel()
			s := startOnSmallDisk(t, 16)
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			other := newHTTPPublisher(t, s, "other")
			other.wantPostCode(t, 200, `{"category":"engine","text":"before"}`)
			job := startTalkingJob(t, s)
			job.awaitWords(t, words)

			free := s.fillDisk(t)
			s.waitForBody(t, "/readyz", "no space left on device")
			for full := time.Now(); time.Since(full) < 2*journalPurgeInterval; time.Sleep(100 * time.Millisecond) {
				other.wantTexts(t, "before")
			}
			free()

			s.waitForBody(t, "/readyz", "ready\n")
			other.wantPostCode(t, 200, `{"category":"engine","text":"after"}`)
			job.awaitWords(t, 5)
			job.wantExactText(t, s)
		})
	}
}

func TestDeletionOnFullDiskIsRefusedAndReadsGoOn(t *testing.T) {
	t.Parallel()
	s := startOnSmallDisk(t, 16)
	kept := newHTTPPublisher(t, s, "c1")
	kept.mustRun(t, "PUT", "r", "")
	kept.wantPostCode(t, 200, deltaOf("r", "before"))
	newDoomedConversation(t, s)

	free := s.fillDisk(t)
	out, err := exec.Command(s.Bin, "conversation", "delete", "doomed", "--data", s.DataDir).CombinedOutput()
	if err == nil {
		t.Errorf("the deletion has succeeded: %s", out)
	}
	s.waitForBody(t, "/readyz", "no space left on device")
	code, reply := kept.runCall(t.Context(), "PUT", "another", "")
	if code != http.StatusServiceUnavailable || !strings.Contains(string(reply), "no space left on device") {
		t.Errorf("a start got %d %s", code, reply)
	}
	kept.wantRunText(t, "r", "before")
	free()

	s.waitForBody(t, "/readyz", "ready\n")
	wantContains(t, "the repeated deletion", s.run(t, "conversation", "delete", "doomed"), "200")
	kept.wantPostCode(t, 200, deltaOf("r", ", after"))
	kept.wantRunText(t, "r", "before, after")
}
