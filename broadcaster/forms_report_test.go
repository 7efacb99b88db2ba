//go:build integration

package broadcaster_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s scenario) progress(name string) (text string, metadata map[string]float64) {
	var m struct {
		Text     string
		Metadata map[string]float64
	}
	_ = json.Unmarshal(s.stored(name).Progress, &m) // callers check the fields
	return m.Text, m.Metadata
}

func TestProgressAndLog(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"progress is merged, and ends with its last value": func(s scenario) {
			statuses := s.server.subscribe("status.c1.progress")
			run, began := s.start("", broadcaster.RunOptions{}), time.Now()
			for i := range 100_000 {
				run.Progress("Rows", i+1, 100_000)
			}
			testkit.Must(s, run.End(s.ctx, nil, nil))
			allowed := 2 + int(time.Since(began)/(250*time.Millisecond))
			text, fields := s.progress("")
			if _, estimated := fields["remaining_seconds"]; text != "Rows: 100000 of 100000" || fields["step"] != 100_000 || fields["total_steps"] != 100_000 || !estimated {
				s.Errorf("the progress is %q with %v", text, fields)
			}
			for seen := ""; !strings.Contains(seen, text); {
				seen = string(get(statuses.NextMsg(testkit.WaitLimit)).Data)
				if strings.Contains(seen, "Rows") {
					allowed--
				}
			}
			if allowed < 0 {
				s.Errorf("%d statuses too many", -allowed)
			}
		},
		"progress and log arrive without a flush": func(s scenario) {
			run := s.start("", broadcaster.RunOptions{})
			for i := range 2 {
				run.Progress("", i, 0)
				plainLog(run).With("job", 7).WithGroup("g").Info("hi", "n", i)
				plainLog(run).Debug("hidden")
			}
			testkit.Eventually(s, "both are stored", func() bool {
				text, _ := s.progress("")
				return text == "1" && s.stored("").Parts["log"] == "msg=hi job=7 g.n=0\nmsg=hi job=7 g.n=1\n"
			})
		},
	})
}

func TestLogAtTheServersLimit(t *testing.T) {
	var opts app.Options
	opts.Runs.TextBytes = 100_000
	inEachForm(t, opts, map[string]func(scenario){
		"the log is cut": func(s scenario) {
			run := s.start("", broadcaster.RunOptions{})
			logged := logLines(run, 300)
			testkit.Must(s, run.End(s.ctx, nil, nil))
			s.wantCut(s.wantEnd("", status.RunCompleted, "").Parts["log"], logged)
		},
		"a status says so if no notice fits": func(s scenario) {
			statuses := s.server.subscribe("status.c1.info")
			run := s.start("", broadcaster.RunOptions{})
			testkit.Must(s, errorOnly(io.WriteString(run.Part("answer"), strings.Repeat("x", 99_990))))
			logLines(run, 1)
			testkit.Must(s, run.End(s.ctx, nil, nil))
			s.wantEnd("", status.RunCompleted, "")
			if m := get(statuses.NextMsg(testkit.WaitLimit)); !strings.Contains(string(m.Data), "log is incomplete") {
				s.Errorf("got %s", m.Data)
			}
		},
	})
}
