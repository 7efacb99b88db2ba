// This program was written against 59c6670.
package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/status"
)

func run() {
	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q, issuer: shop, audience: web }`, secret)))
	o.Metrics, o.AdminHTTP = app.MetricsNone, app.AdminOnHTTP
	o.Engine.Retention.MaxPerSubject, o.Engine.ReadyTimeout = 2, time.Minute
	server := start(o)
	nc := connect(server, "operator", nats.CustomInboxPrefix(status.InboxOperator))
	get(adminclient.New(nc, admin.OperatorName).Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice"}))
	nc.Close()
	checkTokensAndRetention(server, "c1")
	work(server)
	check(server.Stop(ctx))
}

// work leaves a run waiting, and completes it in a second attempt.
func work(server *app.App) {
	nc := connect(server, "service")
	defer nc.Close()
	publisher := get(broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{}))
	options := broadcaster.RunOptions{Attempt: status.NextAttempt, Resume: true, Replace: true, Exclusive: "refund", FlushInterval: time.Millisecond}

	first := get(publisher.StartRun(ctx, "c1", "refund:7", options))
	get(io.WriteString(first.BufferedPart("answer"), "Checked."))
	check(first.Replace("plan", "draft"))
	get(first.AskWithoutWaiting(ctx, broadcaster.Question{ID: "approval", Text: "Refund?"}))
	check(first.Detach(ctx))

	second := get(publisher.StartRun(ctx, "c1", "refund:7", options))
	expect("attempt", second.Attempt(), 2)
	check(second.Replace("plan", "final"))
	check(second.Flush(ctx))
	stored := get(second.Get(ctx))
	expect("state", stored.State, status.RunWaiting)
	expect("kept text", stored.Parts["answer"], "Checked.")
	expect("replaced text", stored.Parts["plan"], "final")
	check(second.End(ctx, nil, nil))

	_, err := publisher.StartRun(ctx, "c1", "refund:7", options)
	expect("a third attempt is ErrRunDone", errors.Is(err, broadcaster.ErrRunDone), true)
}
