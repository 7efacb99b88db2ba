//go:build integration

package app_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// publishLines posts one status per line.
func (c adminCaller) publishLines(t *testing.T, contentType, key string, lines ...string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.base+"/c/statuses", strings.NewReader(strings.Join(lines, "\n")))
	testkit.Must(t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + c.token}, "Content-Type": {contentType}, "Idempotency-Key": {key}}
	resp, err := c.client.Do(r)
	testkit.Must(t, err)
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	testkit.Must(t, err)
	if resp.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", resp.Status, reply)
	}
	return string(reply)
}

func TestRunInputAsWorkersSendIt(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	service := s.service
	_, nc := newRunPublisher(t, s)
	overNATS := func(t *testing.T, category, body, want string) {
		t.Helper()
		m, err := nc.Request("status.c."+category, []byte(body), time.Minute)
		testkit.Must(t, err)
		if !strings.Contains(string(m.Data), want) {
			t.Errorf("%.100s: %.300s, want %s", body, m.Data, want)
		}
	}
	delta := func(run, fields string) string {
		return `{"category":"engine","run":` + run + `,"append":"a"` + fields + `}`
	}

	t.Run("deltas as models cut them", func(t *testing.T) {
		service.want(t, "PUT /c/runs/42", "[ ]", 200, "")
		chunks := []string{delta("42", `,"text":""`), delta("42", `,"text":"Hi \ud83d"`), delta("42", `,"text":null`), delta("42", `,"text":"\ude00"`), delta("42", "")}
		for _, contentType := range []string{"application/x-ndjson", "application/jsonl; charset=utf-8", "application/X-JSONLines"} {
			service.publishLines(t, contentType, contentType, chunks...)
		}
		service.want(t, "POST /c/statuses", "["+strings.Join(chunks, ",")+"]", 200, `"stored":5`)
		for _, chunk := range chunks {
			overNATS(t, "engine", chunk, `"seq"`)
		}
		s.alice.want(t, "GET /c/runs/42", "", 200, `"parts":{"a":"`+strings.Repeat("Hi 😀", 5)+`"}`)
		if history := s.alice.want(t, "GET /c/history", "", 200, `"run":"42"`); strings.Contains(history, `"run":42`) || strings.Contains(history, `"text":""`) {
			t.Errorf("subscribers get %s", history)
		}
		service.want(t, "POST /c/statuses", `{"category":"engine","run":42,"text":""}`, 400, "text is empty")
		service.want(t, "PUT /c/runs/table", `{"replace":true}`, 200, "")
		service.want(t, "POST /c/statuses", "["+delta(`"table"`, `,"text":"x"`)+","+delta(`"table"`, `,"text":"y","replace":"yes"`)+"]", 400, `"stored":0`)
	})

	t.Run("a retried job sends the same Idempotency-Key", func(t *testing.T) {
		for attempt := 1; attempt <= 2; attempt++ {
			service.want(t, "PUT /c/runs/again", fmt.Sprintf(`{"attempt":%d}`, attempt), 200, "")
			line := delta(`"again"`, fmt.Sprintf(`,"attempt":%d,"text":"x"`, attempt))
			for range 2 {
				service.publishLines(t, "application/x-ndjson", "job-1", "", line, line)
			}
			s.alice.want(t, "GET /c/runs/again", "", 200, `"parts":{"a":"xx"}`)
		}
	})

	t.Run("other systems' ids", func(t *testing.T) {
		for _, id := range []string{"functions.deploy:0", "gid://app/Job/1?x=%20#é", "a b*", "=2E", strings.Repeat("é", 128)} {
			quoted, run := strconv.Quote(id), "/c/runs/"+url.PathEscape(id)
			service.want(t, "PUT "+run, `{"controllers":["alice",7],"metadata":[]}`, 200, `"id":`+quoted)
			service.want(t, "POST /c/statuses", fmt.Sprintf(`{"category":"engine","run":%s,"append":%[1]s,"id":1,"text":"x"}`, quoted), 200, `"duplicate":false}`)
			service.want(t, "PUT "+run+"/questions/"+url.PathEscape(id), `{"text":"Go?","metadata":[],"timeout":"7d"}`, 200, "")
			s.alice.want(t, "POST "+run+"/questions/"+url.PathEscape(id)+"/answer", `{"value":1}`, 200, `"answered"`)
			service.want(t, "POST "+run+"/heartbeat", "[]", 200, "")
			s.alice.want(t, "GET "+run, "", 200, `"parts":{`+quoted+`:"x"}`)
			s.operator.want(t, "GET /conversations"+run, "", 200, `"parts":{`+quoted+`:"x"}`)
			s.operator.want(t, "GET /conversations/c/history?run="+url.QueryEscape(id), "", 200, `"append":`+quoted)
		}
		service.want(t, "PUT /c/runs/a%0Ab", "", 400, "control characters")
	})

	t.Run("long descriptions", func(t *testing.T) {
		trace := strings.Repeat("é", 50_000)
		service.want(t, "PUT /c/runs/long", `{"title":"`+trace+`"}`, 200, `"title":"`+trace[:512]+`"`)
		service.want(t, "PUT /c/runs/long/questions/q", `{"text":"`+trace+`"}`, 200, `é…"`)
		for range 2 {
			service.want(t, "POST /c/runs/long/end", `{"state":"failed","error":"`+trace+`"}`, 200, `"error":"`+trace[:4094]+`"`)
		}
		overNATS(t, "_run", `{"op":"start","run":7,"timeout":"1d12h"}`, `"timeout":"36h0m0s"`)
		overNATS(t, "_run", `{"op":"end","run":7,"state":"failed","error":{"name":"E","stack":"`+trace+`"}}`, `"error":{"name":"E","stack":"é`)
		service.want(t, "PUT /c/runs/huge", `{"title":"`+strings.Repeat(trace, 11)+`"}`, 413, "")
	})

	t.Run("states", func(t *testing.T) {
		service.want(t, "PUT /c/runs/us", "", 200, "")
		service.want(t, "POST /c/runs/us/end", `{"state":"Canceled"}`, 200, `"state":"cancelled"`)
		s.alice.want(t, "GET /c/runs?state=CANCELED", "", 200, `"id":"us"`)
	})

	t.Run("timestamps", func(t *testing.T) {
		for i, text := range []string{"2026-01-19 12:00:00Z", "2026-01-19 13:00:00.000+01:00", "2026-01-19 13:00:00+01", "2026-01-19 07:00:00 -0500", "2026-01-19 12:00:00 UTC"} {
			run := fmt.Sprint("time", i)
			service.want(t, "POST /c/statuses", `{"category":"info","text":"x","run":"`+run+`","timestamp":"`+text+`"}`, 200, "")
			s.operator.want(t, "GET /conversations/c/history?run="+run+"&since="+strings.ReplaceAll(text, " ", "%20"), "", 200, `"timestamp":"2026-01-19T12:00:00Z"`)
		}
		service.want(t, "POST /c/statuses", `{"category":"info","text":"x","timestamp":"2026-01-19 12:00:00"}`, 400, "RFC 3339")
	})

	t.Run("what a job's worker is told", func(t *testing.T) {
		service.want(t, "PUT /c/runs/job", `{"job":true}`, 400, "a random token as worker")
		service.want(t, "PUT /c/runs/job", `{"job":true,"attempt":"next","worker":"a"}`, 200, `"job":true`)
		service.want(t, "PUT /c/runs/job", `{"job":true,"attempt":"next","worker":"b"}`, 409, `"reason":"run_held","retry_after":10}`)
		overNATS(t, "_run", `{"op":"start","run":"job","job":true,"attempt":"next","worker":"b"}`, `"retry_after":10}`)
		text := delta(`"job"`, `,"text":"x"`)
		service.want(t, "POST /c/statuses", text, 200, `"duplicate":false}`)
		s.alice.want(t, "POST /c/runs/job/cancel", "", 200, "")
		service.want(t, "POST /c/statuses", text, 200, `"cancel_requested":true`)
		service.want(t, "POST /c/statuses", "["+text+`,{"category":"info","text":"x"}]`, 200, `"cancel_requested":true`)
		overNATS(t, "engine", text, `"cancel_requested":true`)
		service.want(t, "POST /c/runs/job/release", `{"retry_in":"-1s"}`, 400, "retry_in is")
		service.want(t, "POST /c/runs/job/release", `{"retry_in":60}`, 400, "use a duration")
	})

	t.Run("the end of a long text", func(t *testing.T) {
		service.want(t, "PUT /c/runs/build", "", 200, "")
		service.want(t, "POST /c/statuses", `{"category":"engine","run":"build","append":"plan","text":"first"}`, 200, "")
		for i := range 10 {
			lines := strings.Repeat(fmt.Sprintf(`line %d\n`, i), 7000)
			service.want(t, "POST /c/statuses", `{"category":"engine","run":"build","append":"log","text":"`+lines+`"}`, 200, "")
		}
		reply := s.alice.want(t, "GET /c/runs/build?tail=true", "", 200, `line 9\n","plan":"first"}`)
		omitted := fmt.Sprintf(`"omitted":{"log":%d}`, (70_000-strings.Count(reply, "line "))*len("line 9\n"))
		if len(reply) > 129<<10 || !strings.Contains(reply, omitted) {
			t.Errorf("the reply has %d bytes, and ends with %s", len(reply), reply[len(reply)-100:])
		}
	})

	t.Run("a misspelled run", func(t *testing.T) {
		typo := delta(`"tpyo"`, `,"text":"kept"`)
		service.want(t, "POST /c/statuses", typo, 200, `"joined":false`)
		service.want(t, "POST /c/statuses", "["+typo+`,{"category":"info","text":"x"}]`, 200, `"joined":false`)
		s.operator.want(t, "POST /conversations/c/statuses", typo, 200, `"joined":false`)
		overNATS(t, "engine", typo, `"joined":false`)
		if history := s.operator.want(t, "GET /conversations/c/history?run=tpyo", "", 200, ""); strings.Count(history, `"kept"`) != 4 {
			t.Errorf("the history is %s", history)
		}
		service.want(t, "POST /c/statuses", delta(`"tpyo"`, `,"text":""`), 400, "is not found")
	})
}

func TestOwnAttemptFieldDoesNotChangeIdempotencyKey(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.service.want(t, "PUT /c/runs/r", "", 200, "")
	for _, try := range []string{"1", "2"} {
		body := `[{"category":"engine","run":"r","append":"a","text":"once","attempt":` + try + `}]`
		if code := s.postStatuses(t, strings.NewReader(body), "Idempotency-Key", "k"); code != 200 {
			t.Errorf("try %s: %d", try, code)
		}
	}
	s.alice.want(t, "GET /c/runs/r", "", 200, `"a":"once"`)
}
