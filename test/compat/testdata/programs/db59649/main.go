// This program was written against db59649.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/console"
	"github.com/statuswire/statuswire/status"
)

func run() {
	expect("the console handles its prefix", console.Handles(console.Prefix), true)

	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q, issuer: shop, audience: web }`, secret)))
	o.Metrics, o.AdminHTTP = app.MetricsNone, app.AdminOnHTTP
	o.Engine.Retention.MaxPerSubject, o.Engine.ReadyTimeout = 2, time.Minute
	o.Runs.Open, o.Runs.TextBytes, o.Gateway.Phoenix.Enabled = 1, 1<<20, true
	server := start(o)
	expect("admin", server.Endpoints().Admin, server.Endpoints().HTTP)
	administer(server)
	checkTokensAndRetention(server, "c1")
	work(server)
	check(server.Stop(ctx))
}

func administer(server *app.App) {
	nc := connect(server, "operator", nats.CustomInboxPrefix(status.InboxOperator))
	defer nc.Close()
	client := adminclient.New(nc, admin.OperatorName)

	get(client.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice"}))
	expect("members", len(get(client.AddMembers(ctx, "c1", "bob", "carol")).Members), 2)
	old := get(client.CreateBearerKey(ctx, admin.CreateKeyRequest{Name: "backend", Role: "manager"})).Token
	rotated := get(client.RotateKey(ctx, "backend")).Token
	for bearer, want := range map[string]int{old: http.StatusUnauthorized, rotated: http.StatusOK} {
		code, body := call(server, bearer, http.MethodGet, "/v1/admin/conversations/c1", "")
		expect(string(body), code, want)
	}
}

// work reports a run, which alice answers and cancels.
func work(server *app.App) {
	const path = "/v1/conversations/c1/runs/report"
	alice := token(secret, "shop", "web")
	nc := connect(server, "service")
	defer nc.Close()
	publisher := get(broadcaster.NewPublisher(nc, broadcaster.DefaultPublisherOptions()))
	report := get(publisher.StartRun(ctx, "c1", "report", broadcaster.RunOptions{Title: "Report", Timeout: time.Hour, Controllers: []status.UserID{"alice"}}))
	_, err := publisher.StartRun(ctx, "c1", "another", broadcaster.RunOptions{})
	expect("a second open run is ErrRunLimit", errors.Is(err, status.ErrRunLimit), true)
	get(io.WriteString(report.Part("answer"), "Sales rose."))

	stored := func() (r status.Run) {
		_, body := call(server, alice, http.MethodGet, path, "")
		check(json.Unmarshal(body, &r))
		return r
	}
	answers := make(chan status.Answer)
	go func() { answers <- get(report.Ask(ctx, "Send it?", "yes", "no")) }()
	for stored().State != status.RunWaiting {
		time.Sleep(100 * time.Millisecond)
	}
	for id := range stored().Questions {
		call(server, alice, http.MethodPost, path+"/questions/"+id+"/answer", `{"value":"yes"}`)
	}
	expect("answer", string((<-answers).Value), `"yes"`)

	call(server, alice, http.MethodPost, path+"/cancel", "")
	<-report.Context().Done()
	check(report.End(ctx, nil, report.Context().Err()))
	expect("state", stored().State, status.RunCancelled)
	expect("text", stored().Parts["answer"], "Sales rose.")
}

func call(server *app.App, bearer, method, path, body string) (int, []byte) {
	request := get(http.NewRequestWithContext(ctx, method, server.Endpoints().HTTP+path, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+bearer)
	response := get(http.DefaultClient.Do(request))
	defer response.Body.Close()
	return response.StatusCode, get(io.ReadAll(response.Body))
}
