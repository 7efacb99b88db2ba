//go:build integration

package app_test

import (
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/engine"
)

func TestRestoreReplacesRuns(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	service := s.service
	appendText := func(text string) {
		service.want(t, "POST /c/statuses", `{"category":"engine","run":"open","append":"a","text":"`+text+`"}`, 200, "")
	}
	withoutRuns := s.operator.want(t, "GET /backup", "", 200, "")
	file, err := backup.Open(strings.NewReader(withoutRuns), int64(len(withoutRuns)))
	if err != nil {
		t.Fatal(err)
	}
	for _, stream := range file.Manifest.Streams {
		if stream.Name == engine.StreamRuns {
			t.Error("a backup without runs has the stream RUNS")
		}
	}

	service.want(t, "PUT /c/runs/done", "", 200, "")
	service.want(t, "POST /c/runs/done/end", `{"state":"completed","result":7}`, 200, "")
	service.want(t, "PUT /c/runs/open", `{"timeout":"1h"}`, 200, "")
	service.want(t, "PUT /c/runs/open/questions/q", `{"text":"Go?"}`, 200, "")
	appendText("saved")
	withRuns := s.operator.want(t, "GET /backup", "", 200, "")
	appendText(" lost")
	service.want(t, "POST /c/runs/open/end", `{"state":"failed"}`, 200, "")
	service.want(t, "PUT /c/runs/later", "", 200, "")

	s.operator.want(t, "POST /restore?replace=true&keep_runs_open=true", withRuns, 200, "")
	service.want(t, "GET /c/runs/later", "", 404, "20301")
	service.want(t, "GET /c/runs/done", "", 200, `"result":7`)
	s.alice.want(t, "POST /c/runs/open/questions/q/answer", `{"value":true}`, 200, `"state":"running"`)
	appendText(" and more")
	service.want(t, "POST /c/runs/open/end", `{"state":"completed"}`, 200, "")
	s.alice.want(t, "GET /c/runs/open", "", 200, `"parts":{"a":"saved and more"}`)

	s.operator.want(t, "POST /restore?replace=true", withoutRuns, 200, "")
	service.want(t, "GET /c/runs", "", 200, `{"runs":[]}`)
	service.want(t, "PUT /c/runs/open", "", 200, `"rev":1`)
	service.want(t, "GET /c/runs/open", "", 200, `"parts":{}`)
}

func TestRunLimitsAndMetrics(t *testing.T) {
	t.Parallel()
	opts := app.Options{Metrics: app.MetricsOnHTTP}
	opts.Runs.Open, opts.Runs.Parts, opts.Runs.Questions, opts.Runs.TextBytes = 1, 1, 1, 1024
	opts.Engine.Retention.MaxAge = time.Hour
	s := startRunsServer(t, opts)
	delta := func(part string, n int) string {
		return `{"category":"engine","run":"r","append":"` + part + `","text":"` + strings.Repeat("x", n) + `"}`
	}
	for _, tt := range [][4]string{
		{"PUT /c/runs/r", "", "PUT /c/runs/second", ""},
		{"PUT /c/runs/r/questions/q1", `{"text":"?"}`, "PUT /c/runs/r/questions/q2", `{"text":"?"}`},
		{"POST /c/statuses", delta("a", 1), "POST /c/statuses", delta("b", 1)},
		{"POST /c/statuses", delta("a", 1023), "POST /c/statuses", delta("a", 1)},
	} {
		s.service.want(t, tt[0], tt[1], 200, "")
		s.service.want(t, tt[2], tt[3], 400, "20308")
	}
	s.service.want(t, "POST /c/runs/r/end", `{"state":"failed"}`, 200, "")
	s.service.want(t, "PUT /c/runs/second", "", 200, "")
	_, scraped := get(t, s.app.Endpoints().HTTP+"/metrics")
	for _, line := range []string{`statuswire_nats_stream_max_age_seconds{stream="STATUS"} 3600`, "statuswire_runs_open 1", `statuswire_runs_ended_total{state="failed"} 1`, `statuswire_runs_ended_total{state="timed_out"} 0`} {
		if !strings.Contains(scraped, line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}
