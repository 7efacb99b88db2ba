//go:build integration

package broadcaster_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// On a busy machine, the race detector makes megabytes of text outlast the default timeouts.
// TestLogAtTheServersLimit cuts a shorter log.
func TestLongTexts(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"text of several pages": func(s scenario) {
			run, text := s.start("", broadcaster.RunOptions{Title: "Report", Replace: true}), strings.Repeat("é\x01", 200_000)
			testkit.Must(s, errorOnly(io.WriteString(run.BufferedPart("long"), text)))
			testkit.Must(s, errorOnly(io.WriteString(run.Part("short"), "draft")))
			testkit.Must(s, errors.Join(run.Replace("short", "final"), run.End(s.ctx, 7, nil)))
			got := s.wantEnd("", status.RunCompleted, "")
			if got.Parts["long"] != text || got.Parts["short"] != "final" || got.Title != "Report" || string(got.Result) != "7" {
				s.Errorf("got %d bytes, %q, %q and %s", len(got.Parts["long"]), got.Parts["short"], got.Title, got.Result)
			}
		},
		"a long log is cut": func(s scenario) {
			run := s.start("", broadcaster.RunOptions{})
			logged := logLines(run, 5000)
			testkit.Eventually(s, "the open run's log shows the cut", func() bool { // Get waits for it only for a while
				return strings.HasSuffix(get(run.Get(s.ctx)).Parts["log"], "\n[… the log is cut here]\n")
			})
			testkit.Must(s, run.Context().Err())
			testkit.Must(s, errorOnly(io.WriteString(run.Part("answer"), "Done.")))
			testkit.Must(s, run.End(s.ctx, nil, nil))
			plainLog(run).Info("too late")
			if tail := s.wantCut(s.wantEnd("", status.RunCompleted, "").Parts["log"], logged); !strings.HasPrefix(tail, "msg=") {
				s.Errorf("the end is %.20q", tail)
			}
		},
		"records longer than a status": func(s scenario) {
			run, long, huge := s.start("", broadcaster.RunOptions{}), "x"+strings.Repeat("😀", 30_000), strings.Repeat("😀", 300_000)
			plainLog(run).Info(long)
			plainLog(run).Info(huge)
			testkit.Must(s, run.End(s.ctx, nil, nil))
			stored := s.stored("").Parts["log"]
			if tail := s.wantCut(stored, "msg="+long+"\nmsg="+huge+"\n"); tail == "" || !strings.Contains(stored, long) {
				s.Errorf("%d bytes are stored, %d of them after the cut", len(stored), len(tail))
			}
		},
		"workers without attempts share the log's room": func(s scenario) {
			for range 2 {
				run := s.start("", broadcaster.RunOptions{})
				logLines(run, 700)
				testkit.Must(s, run.Detach(s.ctx))
			}
			if log := s.stored("").Parts["log"]; len(log) > 1<<20+20<<10 || !strings.HasSuffix(log, "699\n") {
				s.Errorf("the log has %d bytes", len(log))
			}
		},
		"attempts share the log's room": func(s scenario) {
			for range 2 {
				run := s.start("", broadcaster.RunOptions{Attempt: status.NextAttempt, Resume: true})
				logLines(run, 700)
				testkit.Must(s, run.Detach(s.ctx))
			}
			if log := s.stored("").Parts["log"]; len(log) > 1<<20+20<<10 || !strings.HasSuffix(log, "699\n") {
				s.Errorf("the log has %d bytes", len(log))
			}
		},
	})
}
