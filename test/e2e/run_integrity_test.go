//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (p httpPublisher) asUser(t *testing.T, name string) httpPublisher {
	p.token = p.s.run(t, "token", "--user", name)
	return p
}

func (p httpPublisher) wantRunCode(t *testing.T, want int, method, path, body string) {
	t.Helper()
	if code, reply, _ := p.runRetried(t.Context(), method, path, body); code != want {
		t.Errorf("%s %s %s: got %d %.300s, want %d", method, path, body, code, reply, want)
	}
}

func startWithSettings(t *testing.T, settings string) *statuswire {
	file := filepath.Join(t.TempDir(), "statuswire.conf")
	testkit.Must(t, os.WriteFile(file, []byte(settings), 0o600))
	return startStatuswire(t, "--config", file)
}

func TestRestoreFailsOpenRuns(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	p, file := newHTTPPublisher(t, s, "c1"), filepath.Join(t.TempDir(), "backup")
	alice := p.asUser(t, "alice")
	p.mustRun(t, "PUT", "r", "")
	p.mustRun(t, "PUT", "r/questions/q", `{"text":"Go?"}`)
	p.wantPostCode(t, 200, deltaOf("r", "Do "))
	s.run(t, "backup", file)
	p.wantPostCode(t, 200, deltaOf("r", "NOT "))
	alice.mustRun(t, "POST", "r/questions/q/answer", `{"value":"no"}`)
	seen := alice.mustRun(t, "POST", "r/cancel", "").Rev

	s.run(t, "restore", file, "--replace")
	got := p.mustRun(t, "GET", "r", "")
	// A client reloads the text only if rev skips a number.
	if got.State != status.RunFailed || got.Parts["a"] != "Do " || got.Rev <= seen+1 || !strings.Contains(string(got.Error), "restore") {
		t.Fatalf("after rev %d: %+v", seen, got)
	}
	p.wantPostCode(t, 409, deltaOf("r", "delete it."))
	p.wantRunCode(t, 409, "POST", "r/end", `{"state":"completed"}`)
	alice.wantRunCode(t, 409, "POST", "r/questions/q/answer", `{"value":"yes"}`)

	s.run(t, "restore", file, "--replace", "--keep-runs-open")
	alice.mustRun(t, "POST", "r/questions/q/answer", `{"value":"yes"}`)
	p.wantPostCode(t, 200, deltaOf("r", "it."))
	p.wantRunText(t, "r", "Do it.")
}

func TestReusedIDWithDifferentContentConflicts(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	p := newHTTPPublisher(t, s, "c1")
	alice := p.asUser(t, "alice")
	p.mustRun(t, "PUT", "r", "")
	p.mustRun(t, "PUT", "r/questions/call_0", `{"text":"Run it?","metadata":{"command":"list files","n":1}}`)
	alice.mustRun(t, "POST", "r/questions/call_0/answer", `{"value":"yes"}`)
	p.wantRunCode(t, 409, "PUT", "r/questions/call_0", `{"text":"Run it?","metadata":{"command":"delete files","n":1}}`)
	p.wantRunCode(t, 200, "PUT", "r/questions/call_0", `{"text":"Run it?","metadata":{"n":1,"command":"list files"}}`)
	alice.wantRunCode(t, 200, "POST", "r/questions/call_0/answer", `{"value":"yes"}`)
	alice.wantRunCode(t, 409, "POST", "r/questions/call_0/answer", `{"value":"no"}`)

	for _, tt := range []struct {
		fields string
		code   int
	}{
		{`"id":"1","append":"a","text":"é"`, 200},
		{`"text":"\u00e9","id":"1","append":"a"`, 200},
		{`"id":"1","append":"a","text":"other"`, 409},
		{`"id":"1","append":"b","text":"é"`, 409},
		{`"id":"2","text":"Called","metadata":{"a":1,"b":2}`, 200},
		{`"id":"2","text":"Called","metadata":{"b":2,"a":1}`, 200},
		{`"id":"2","text":"Called","metadata":{"a":3}`, 200},
		{`"id":"2","text":"Failed","metadata":{"a":3}`, 409},
		{`"id":"2","append":"a","text":"Called"`, 409},
	} {
		p.wantPostCode(t, tt.code, `{"category":"tool","run":"r",`+tt.fields+`}`)
	}
	p.wantPostCode(t, 409, `[{"category":"tool","run":"r","id":"3","append":"a","text":"x"},{"category":"tool","run":"r","id":"3","append":"a","text":"y"}]`)

	lines, text := deltaLines("r", 600)
	changed := strings.Replace(lines, `"text":"0"`, `"text":"zero"`, 1)
	for i, body := range []string{lines, changed, lines} {
		p.wantPostCode(t, []int{200, 409, 200}[i], body, ndjsonType, "Idempotency-Key: stream")
	}
	for i, body := range []string{lines, changed, lines} {
		p.wantPostCode(t, []int{200, 409, 200}[i], jsonArrayOf(body), "Idempotency-Key: array")
	}
	p.wantRunText(t, "r", "éx"+text+text)
}

func TestCancelEndsWaitingRunWithoutWorker(t *testing.T) {
	t.Parallel()
	p := newHTTPPublisher(t, startStatuswire(t), "c1")
	alice := p.asUser(t, "alice")
	var id string
	for attempt, code := 0, 409; code == 409; attempt++ { // on a busy machine, it may time out before the question
		id = fmt.Sprint("r", attempt)
		p.mustRun(t, "PUT", id, `{"timeout":"1s"}`)
		code, _, _ = p.runRetried(t.Context(), "PUT", id+"/questions/q", `{"text":"Go?"}`)
	}
	if got := alice.mustRun(t, "POST", id+"/cancel", ""); got.State != status.RunRunning || got.Questions["q"].State != status.QuestionClosed {
		t.Fatalf("after the cancel: %+v", got)
	}
	alice.wantRunCode(t, 409, "POST", id+"/questions/q/answer", `{"value":"yes"}`)
	testkit.Eventually(t, "the run ends", func() bool { return p.mustRun(t, "GET", id+"?wait=10s&rev=3", "").State.Ended() })
}

func TestRunCanBeFollowedAfterRetentionDropsEvents(t *testing.T) {
	t.Parallel()
	s := startWithSettings(t, `retention { max_bytes: 1MB }`)
	p := newHTTPPublisher(t, s, "c1")
	alice := p.asUser(t, "alice")
	p.mustRun(t, "PUT", "r", "")
	p.mustRun(t, "PUT", "r/questions/q", `{"text":"Go?"}`)
	asked := p.mustRun(t, "GET", "r", "").UpToSeq
	displaceStatuses(t, s, func(id string) { s.run(t, "conversation", "create", id, "--owner", "bob") })
	truncated := func(after uint64) bool {
		code, body := (&clusterNode{statuswire: s}).get(t, fmt.Sprint("/v1/conversations/c1/history?after=", after), alice.token)
		if code != 200 {
			t.Fatalf("history: %d %s", code, body)
		}
		return strings.Contains(body, "truncated")
	}
	testkit.Eventually(t, "retention drops the events", func() bool { return truncated(asked) })
	for _, path := range []string{"r", "r?parts=false"} {
		if after := alice.mustRun(t, "GET", path, "").UpToSeq; truncated(after) {
			t.Errorf("GET %s: the history after %d is truncated", path, after)
		}
	}
}

func TestOneConversationCannotFillRunStorage(t *testing.T) {
	t.Parallel()
	s := startWithSettings(t, `runs { storage: 2MB }`)
	small, large := newHTTPPublisher(t, s, "c1"), newHTTPPublisher(t, s, "c2")
	small.mustRun(t, "PUT", "ended", "")
	small.wantPostCode(t, 200, deltaOf("ended", "kept"))
	small.mustRun(t, "POST", "ended/end", `{"state":"completed"}`)
	small.mustRun(t, "PUT", "r", "")
	large.mustRun(t, "PUT", "r", "")
	delta := deltaOf("r", strings.Repeat("x", 50_000))
	for large.post(t, delta).Code == 200 {
		continue
	}
	for _, reply := range []publishReply{large.post(t, delta), large.post(t, "["+delta+"]"), large.post(t, delta+"\n", ndjsonType)} {
		if reply.Code != 503 || reply.Error.Reason != "unavailable" || !reply.Error.RunStorageFull {
			t.Errorf("got %+v, want 503 with run_storage_full", reply)
		}
	}
	small.wantPostCode(t, 200, deltaOf("r", "x"))
	small.wantRunText(t, "ended", "kept")
	if t.Failed() {
		return
	}
	testkit.Eventually(t, "the refusal is logged", func() bool { return strings.Contains(s.log.String(), "run storage is nearly full") })
	large.mustRun(t, "POST", "r/end", `{"state":"failed"}`)
	large.mustRun(t, "PUT", "next", "")
	large.wantPostCode(t, 200, deltaOf("next", "x"))
}

func TestKeyAccessesOnlyRunPartsInItsCategories(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	p := newHTTPPublisher(t, s, "c1")
	delta := func(category, part string) string {
		return fmt.Sprintf(`{"category":%q,"run":"r","append":%q,"text":"x"}`, category, part)
	}
	p.mustRun(t, "PUT", "r", "")
	for _, body := range []string{delta("engine", "secret"), delta("tool", "log"), delta("tool", "mixed"), `{"category":"progress","run":"r","text":"half"}`} {
		p.wantPostCode(t, 200, body)
	}
	keys := map[string]struct{ flags, reads string }{
		"workflow":     {"--category workflow", ""},
		"tools":        {"--category workflow --category tool", "log"},
		"tenant":       {"--conversation c1", "log mixed secret progress"},
		"tenant-tools": {"--conversation c1 --category workflow --category tool", "log"},
	}
	bearers := map[string]httpPublisher{}
	for name, key := range keys {
		s.run(t, append([]string{"key", "create", name, "--role", "service"}, strings.Fields(key.flags)...)...)
		bearers[name] = p.withKey(t, name+"-http", strings.Fields(key.flags)...)
	}
	p.wantPostCode(t, 200, delta("engine", "mixed"))
	s.Kill()
	s = startStatuswireIn(t, s.DataDir)
	p.s = s
	overHTTP := func(name string) httpPublisher { return httpPublisher{s, bearers[name].token, "c1"} }
	overNATS := func(name, subject, body string) []byte {
		nc, _ := connectNamed(t, s, name)
		// The server must replace this header, or ignore it.
		m, err := nc.RequestMsg(&nats.Msg{Subject: subject, Data: []byte(body), Header: nats.Header{"Nats-Request-Info": {`{"acc":"LIMITED","user":"tenant"}`}}}, testkit.WaitLimit)
		testkit.Must(t, err)
		return m.Data
	}

	for _, name := range []string{"tools", "tenant-tools"} {
		for part, code := range map[string]int{"log": 200, "secret": 403, "mixed": 403} {
			overHTTP(name).wantPostCode(t, code, delta("tool", part))
			if bad := status.ErrorOf(overNATS(name, "status.c1.tool", delta("tool", part))); (bad == nil) != (code == 200) {
				t.Errorf("%s appends to %s over NATS: %v", name, part, bad)
			}
		}
	}
	for range 2 {
		for name, key := range keys {
			var viaNATS status.Run
			testkit.Must(t, json.Unmarshal(overNATS(name, "status.c1._run", `{"op":"get","run":"r"}`), &viaNATS))
			for transport, run := range map[string]status.Run{"NATS": viaNATS, "HTTP": overHTTP(name).mustRun(t, "GET", "r", "")} {
				reads := slices.Sorted(maps.Keys(run.Parts))
				if run.Progress != nil {
					reads = append(reads, "progress")
				}
				if run.ID != "r" || strings.Join(reads, " ") != key.reads {
					t.Errorf("%s reads %q of the %s run over %s, want %q", name, reads, run.State, transport, key.reads)
				}
			}
		}
		p.mustRun(t, "POST", "r/end", `{"state":"completed"}`)
	}
}
