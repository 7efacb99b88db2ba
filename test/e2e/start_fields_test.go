//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startValues has a value other than the default for each field of a start. The runs that it names
// begin with prefix.
func startValues(prefix string) map[string]any {
	return map[string]any{
		"run": prefix + "run", "title": "Import", "timeout": "7m", "cancelable": false, "controllers": []any{"alice", "bob"},
		"metadata": map[string]any{"file": "may.csv"}, "attempt": "next", "resume": true, "worker": anyToken,
		"exclusive": prefix + "label", "if_newest": prefix + "previous", "if_exists": true, "replace": true,
		"queued": true, "queue_timeout": "3h", "parent": prefix + "parent",
	}
}

// anyToken stands for a random value.
const anyToken = "any token"

// startCall is a way to start a run. It has an option for each field that is not listed here.
type startCall struct {
	name string
	sets []string          // fields that the call sends without an option
	omit map[string]string // fields that it must not send, with the reason
}

const (
	takenByWorker = "the caller is the worker, so the run is not queued"
	hasNoWorker   = "the server rejects it with queued: it belongs to the start that takes the run"
)

var libraryStarts = []startCall{
	{"run", []string{"worker"}, map[string]string{"queued": takenByWorker}},
	{"step", []string{"worker", "parent"}, map[string]string{"queued": takenByWorker}},
	{"queue", []string{"queued"}, map[string]string{"attempt": hasNoWorker, "resume": hasNoWorker, "worker": hasNoWorker}},
}

// commandStarts start a step with --parent.
var commandStarts = []startCall{
	{"exec", []string{"worker", "attempt", "replace"}, map[string]string{
		"queued":        takenByWorker,
		"resume":        "a command begins again, and so does its output",
		"queue_timeout": "exec never releases its run",
	}},
	{"queue", []string{"queued"}, map[string]string{
		"attempt": hasNoWorker, "resume": hasNoWorker, "worker": hasNoWorker,
		"timeout": "--timeout limits the retries, and the worker says how often it sends heartbeats",
		"replace": "the worker says how it writes",
	}},
}

func TestEveryStartFieldReachesTheWire(t *testing.T) {
	t.Parallel()
	start, _ := runop.Find(runop.Start)
	// Only the job call sends "job". The table of its outcomes covers that.
	start.Fields = slices.DeleteFunc(slices.Clone(start.Fields), func(field string) bool { return field == "job" })
	if want, got := slices.Sorted(slices.Values(start.Fields)), slices.Sorted(maps.Keys(startValues(""))); !slices.Equal(got, want) {
		t.Fatalf("startValues has the fields %v, and a start has %v", got, want)
	}
	needClient(t)
	service, _ := startWorkerServer(t)
	for _, library := range []struct {
		name  string
		calls []startCall
		send  startDriver
	}{
		{"go", libraryStarts, startWithGo},
		{"npm", libraryStarts, startWithScript("node", "../workers/start.mjs")},
		{"python", libraryStarts, startWithScript(docstest.Python(), "-B", "../workers/start.py", "--sync")},
		{"python-async", libraryStarts, startWithScript(docstest.Python(), "-B", "../workers/start.py", "--async")},
		{"cli", commandStarts, startWithCommand(service.s.Bin)},
	} {
		for _, call := range library.calls {
			t.Run(library.name+"/"+call.name, func(t *testing.T) {
				values := startValues(library.name + "-" + call.name + "-")
				meetStartConditions(t, service, values)
				options := maps.Clone(values)
				maps.DeleteFunc(options, func(field string, _ any) bool { return call.omit[field] != "" || slices.Contains(call.sets, field) })
				proxy, starts := recordStarts(t, service.s.HTTP, values["run"].(string))
				library.send(t, startOrder{proxy, service.token, call.name, values["parent"].(string), options})
				if len(starts) == 0 {
					t.Fatal("no start was sent")
				}
				sent := <-starts
				for _, field := range start.Fields {
					got, isSent := sent[field]
					switch reason := call.omit[field]; {
					case reason != "" && isSent:
						t.Errorf("%s is sent, although %s", field, reason)
					case reason == "" && !isSameStartValue(got, values[field]):
						t.Errorf("%s is sent as %v, want %v: add the option, or list why the call omits it", field, got, values[field])
					}
				}
			})
		}
	}
}

// meetStartConditions creates the runs without which the server would reject the start.
func meetStartConditions(t *testing.T, service httpPublisher, values map[string]any) {
	parent, previous := values["parent"].(string), values["if_newest"].(string)
	service.mustRun(t, "PUT", parent, `{"queued":true}`)
	service.mustRun(t, "PUT", values["run"].(string), fmt.Sprintf(`{"queued":true,"parent":%q}`, parent))
	service.mustRun(t, "PUT", previous, fmt.Sprintf(`{"exclusive":%q}`, values["exclusive"]))
	service.mustRun(t, "POST", previous+"/end", `{"state":"completed"}`)
}

// recordStarts returns the URL of a proxy, and the fields of the run's first start through it.
func recordStarts(t *testing.T, server, run string) (string, <-chan map[string]any) {
	target, err := url.Parse(server)
	testkit.Must(t, err)
	forward, starts := httputil.NewSingleHostReverseProxy(target), make(chan map[string]any, 1)
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) } // abandoned long polls
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/runs/"+run) && len(starts) == 0 {
			body, _ := io.ReadAll(r.Body) // a part of it does not decode
			fields := map[string]any{"run": path.Base(r.URL.Path)}
			if err := json.Unmarshal(body, &fields); err != nil {
				t.Errorf("the start is %q: %v", body, err)
			}
			starts <- fields
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL, starts
}

// isSameStartValue allows any spelling of a duration.
func isSameStartValue(got, want any) bool {
	gotText, _ := got.(string)
	wantText, _ := want.(string)
	if wantText == anyToken {
		return gotText != ""
	}
	if wantDuration, err := time.ParseDuration(wantText); err == nil {
		gotDuration, err := time.ParseDuration(gotText)
		return err == nil && gotDuration == wantDuration
	}
	return reflect.DeepEqual(got, want)
}
