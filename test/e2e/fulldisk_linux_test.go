//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// rolloverInterval is how often a server empties the journal of a run that writes.
const rolloverInterval = 2 * time.Second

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

// Each trial fills the disk at another moment between two rollovers. -count repeats them.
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
			for full := time.Now(); time.Since(full) < 2*rolloverInterval; time.Sleep(100 * time.Millisecond) {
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

func TestDeletionWaitsForSpaceAndReadsGoOn(t *testing.T) {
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
	info, err := connectAs(t, s, "operator").Request("$JS.API.STREAM.INFO.STATUS", []byte(`{"subjects_filter":">"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	if subjects := string(info.Data); !strings.Contains(subjects, "status.c1.") || strings.Contains(subjects, "status.doomed.") {
		t.Errorf("the recovery has not finished the deletion: %s", subjects)
	}
	kept.wantPostCode(t, 200, deltaOf("r", ", after"))
	kept.wantRunText(t, "r", "before, after")
}

// The statuses are so small that the tombstones of a single purge would not fit into the reserve.
func TestDeletionFreesDiskThatItsConversationHasFilled(t *testing.T) {
	t.Parallel()
	s := startOnSmallDisk(t, 16)
	kept := newHTTPPublisher(t, s, "kept")
	big := newHTTPPublisher(t, s, "big")
	big.mustRun(t, "PUT", "r", "")
	js, err := jetstream.New(connectAs(t, s, "service"))
	testkit.Must(t, err)
	// Below the limit per subject, or the server would compact a block while the test fills the disk.
	categories := []string{"engine", "tool", "info"}
	for batch := range 200 {
		for range 100 {
			_, err := js.PublishAsync("status.big."+categories[batch%len(categories)], []byte(`{"text":"x"}`))
			testkit.Must(t, err)
		}
		<-js.PublishAsyncComplete()
	}
	s.fillDisk(t)
	filler := filepath.Join(s.streamsDir(), "filler")
	info, err := os.Stat(filler)
	testkit.Must(t, err)
	testkit.Must(t, os.Truncate(filler, info.Size()-300<<10))
	s.waitForBody(t, "/readyz", "no space left on device")

	wantContains(t, "the deletion", s.run(t, "conversation", "delete", "big"), "deleted big")
	s.waitForBody(t, "/readyz", "ready\n")
	kept.wantPostCode(t, 200, `{"category":"engine","text":"after"}`)
}
