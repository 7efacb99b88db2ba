package app_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRunLifecycleSurvivesRetentionAndRestart(t *testing.T) {
	opts := app.Options{DataDir: t.TempDir()}
	opts.Engine.Retention.MaxPerSubject = 20
	var a *app.App
	var service, user *nats.Conn
	var operator *adminclient.Client
	boot := func() {
		a = newApp(t, opts)
		start(t, a)
		key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(opts.DataDir))
		testkit.Must(t, err)
		secret, err := keys.ReadTokenSecret(opts.DataDir)
		testkit.Must(t, err)
		token, err := identity.Issue(secret, "alice", time.Hour, time.Now())
		testkit.Must(t, err)
		service, user = connectAs(t, a.Endpoints().NATS, key), connectAs(t, a.Endpoints().WS, nats.Token(token))
		operator = adminclient.New(connectOperator(t, a, opts.DataDir), admin.OperatorName)
	}
	create := func() {
		_, err := operator.Create(t.Context(), admin.CreateRequest{ID: "c", Owner: "alice"})
		testkit.Must(t, err)
	}
	const worker, page, engine = "status.c._run", "edge.c.run", "status.c.engine"
	send := func(subject, body string, want *status.Error) (run status.Run) {
		t.Helper()
		nc := service
		if subject == page {
			nc = user
		}
		m, err := nc.Request(subject, []byte(body), 15*time.Second)
		testkit.Must(t, err)
		if got := status.ErrorOf(m.Data); (got == nil) != (want == nil) || got != nil && !got.Is(want) {
			t.Fatalf("%.100s: got %.300s, want error %v", body, m.Data, want)
		}
		if want == nil {
			testkit.Must(t, json.Unmarshal(m.Data, &run))
		}
		return run
	}
	boot()
	create()
	send(engine, `{"text":"own data","run":"r","append":7}`, nil)
	send(worker, `{"op":"start","run":"r"}`, nil)
	want := map[string]string{}
	delta := func(i int) string {
		return fmt.Sprintf(`{"run":"r","append":"a","id":"%d","text":"%d%s"}`, i, i, strings.Repeat("é", 500))
	}
	for i := range 300 {
		send(engine, delta(i), nil)
		want["a"] += fmt.Sprint(i, strings.Repeat("é", 500))
	}
	send("status.c.workflow", `{"text":"x","run":"r","metadata":{"state":"completed"}}`, status.ErrRunReserved)
	send(engine, `{"text":"x","run":"r","append":"a","replace":true}`, nil) // the publisher's own field
	want["a"] += "x"
	send(worker, `{"op":"ask","run":"r","question":"q","text":"Go?","options":["yes"]}`, nil)

	stop(t, a)
	boot()
	send(engine, delta(0), nil) // STATUS no longer deduplicates this id
	send(page, `{"op":"end","run":"r","state":"failed"}`, status.ErrNotGranted)
	send(page, `{"op":"answer","run":"r","question":"q","value":"no"}`, status.ErrBadAnswer)
	send(page, `{"op":"answer","run":"r","question":"q","value":"yes"}`, nil)
	send(page, `{"op":"answer","run":"r","question":"q","value":"no"}`, status.ErrQuestionClosed)
	send(page, `{"op":"cancel","run":"r"}`, nil)
	if run := send(worker, `{"op":"get","run":"r","wait":"10s","rev":3,"parts":false}`, nil); !run.CancelRequested || run.Questions["q"].Answer.User != "alice" {
		t.Errorf("the worker sees %+v", run)
	}
	send(worker, `{"op":"end","run":"r","state":"cancelled"}`, nil)
	send(worker, `{"op":"end","run":"r","state":"cancelled"}`, nil)
	send(worker, `{"op":"end","run":"r","state":"completed"}`, status.ErrRunEnded)
	send(engine, delta(299), nil)
	send(engine, delta(300), status.ErrRunEnded)
	got := map[string]string{}
	for cursor, more := "", true; more; more = cursor != "" {
		run := send(page, `{"op":"get","run":"r","cursor":"`+cursor+`"}`, nil)
		got["a"], cursor = got["a"]+run.Parts["a"], run.More
	}
	if !maps.Equal(got, want) {
		t.Errorf("the text has %d bytes, want %d", len(got["a"]), len(want["a"]))
	}

	events, err := service.SubscribeSync("status.c.workflow")
	testkit.Must(t, err)
	send(worker, `{"op":"start","run":"silent","timeout":"100ms"}`, nil)
	for _, state := range []string{"running", "timed_out"} {
		m, err := events.NextMsg(15 * time.Second)
		testkit.Must(t, err)
		if !strings.Contains(string(m.Data), `"state":"`+state+`"`) {
			t.Errorf("got %s, want the state %s", m.Data, state)
		}
	}

	publisher, err := broadcaster.NewPublisher(service, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	run, err := publisher.StartRun(t.Context(), "c", "go", broadcaster.RunOptions{})
	testkit.Must(t, err)
	long := strings.Repeat("€", 25_000)
	for _, piece := range []string{long[:1], long[1:]} {
		_, err := run.Part("a").Write([]byte(piece))
		testkit.Must(t, err)
	}
	send(page, `{"op":"cancel","run":"go"}`, nil)
	testkit.Eventually(t, "the cancel reaches the worker", func() bool { return run.Context().Err() != nil })
	testkit.Must(t, run.End(t.Context(), nil, run.Context().Err()))
	if ended := send(page, `{"op":"get","run":"go"}`, nil); ended.State != status.RunCancelled || ended.Parts["a"] != long {
		t.Errorf("the run is %s with %d bytes", ended.State, len(ended.Parts["a"]))
	}

	_, err = operator.Delete(t.Context(), "c")
	testkit.Must(t, err)
	create()
	send(worker, `{"op":"get","run":"r"}`, status.ErrRunNotFound)
}
