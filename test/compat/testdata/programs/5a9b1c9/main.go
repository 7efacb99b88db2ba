// This program was written against 5a9b1c9.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/status"
)

var next = broadcaster.RunOptions{Attempt: status.NextAttempt, Resume: true, IfExists: true}

func run() {
	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q, issuer: shop, audience: web }`, secret)))
	o.Metrics, o.AdminHTTP, o.Engine.ReadyTimeout = app.MetricsNone, app.AdminOnHTTP, time.Minute
	server := start(o)
	operatorConn, serviceConn := connect(server, "operator", nats.CustomInboxPrefix(status.InboxOperator)), connect(server, "service")
	operator := adminclient.New(operatorConn, admin.OperatorName)
	get(operator.Create(ctx, admin.CreateRequest{ID: "c1", Owner: "alice", Members: []status.UserID{"bob"}}))
	publisher := get(broadcaster.NewPublisher(serviceConn, broadcaster.PublisherOptions{}))
	alice := user{get(nats.Connect(server.Endpoints().WS, nats.Token(token(secret, "shop", "web")), nats.Timeout(time.Minute)))}

	commit(publisher, alice)
	steps, _, err := operator.ListRuns(ctx, adminclient.RunQuery{Conversation: "c1", Parent: "import"})
	check(err)
	expect("listed steps", len(steps), 1)
	expect("deleted steps", get(operator.DeleteRun(ctx, "c1", "import")), 1)
	cancel(publisher, alice)

	alice.Close()
	serviceConn.Close()
	operatorConn.Close()
	check(server.Stop(ctx))
}

// user sends the requests of a page.
type user struct{ *nats.Conn }

func (u user) request(body string) (run status.Run, err error) {
	reply := get(u.RequestWithContext(ctx, "edge.c1.run", []byte(body)))
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		return run, refusal
	}
	return run, json.Unmarshal(reply.Data, &run)
}

// commit takes a queued step through an approval and the point of no return.
func commit(publisher *broadcaster.Publisher, alice user) {
	job := get(publisher.QueueRun(ctx, "c1", "import", broadcaster.RunOptions{Title: "Import", QueueTimeout: time.Hour}))
	expect("queued", job.Queued, true)
	get(publisher.QueueRun(ctx, "c1", "rows", broadcaster.RunOptions{Parent: "import"}))

	first := get(publisher.StartRun(ctx, "c1", "rows", next))
	expect("first attempt", first.Attempt(), 1)
	get(first.AskWithoutWaiting(ctx, broadcaster.Question{ID: "bob", Text: "Notify?", Approvers: []status.UserID{"bob"}, NeedsWorker: true}))
	_, err := alice.request(`{"op":"answer","run":"rows","question":"bob","value":"yes"}`)
	expect("another user's answer is ErrNotApprover", errors.Is(err, status.ErrNotApprover), true)
	check(first.Withdraw(ctx, "bob"))
	approval := broadcaster.Question{ID: "alice", Text: "Import?", Approvers: []status.UserID{"alice"}}
	get(first.AskWithoutWaiting(ctx, approval))
	check(first.Detach(ctx))
	get(alice.request(`{"op":"answer","run":"rows","question":"alice","value":"yes"}`))

	second := get(publisher.StartRun(ctx, "c1", "rows", next))
	expect("resumed", second.Resumed(), true)
	expect("approver", get(second.AskQuestion(ctx, approval)).User, "alice")
	check(second.PointOfNoReturn(ctx))
	_, err = alice.request(`{"op":"cancel","run":"rows"}`)
	expect("a late cancel is ErrRunNotCancelable", errors.Is(err, status.ErrRunNotCancelable), true)
	expect("attempt that committed", get(second.Get(ctx)).NoReturnAttempt, 2)
	check(second.End(ctx, nil, nil))

	check(publisher.EndRun(ctx, "c1", "import", 7, nil))
	job = get(alice.request(`{"op":"get","run":"import"}`))
	expect("state", job.State, status.RunCompleted)
	expect("steps", *job.Children, status.StepCounts{Completed: 1})
}

// cancel stops a job in its queue, and another before its step commits.
func cancel(publisher *broadcaster.Publisher, alice user) {
	get(publisher.QueueRun(ctx, "c1", "dropped", broadcaster.RunOptions{}))
	get(alice.request(`{"op":"cancel","run":"dropped"}`))
	_, err := publisher.StartRun(ctx, "c1", "dropped", next)
	expect("a cancelled job is ErrRunDone", errors.Is(err, broadcaster.ErrRunDone), true)

	job := get(publisher.StartRun(ctx, "c1", "export", broadcaster.RunOptions{Attempt: status.NextAttempt}))
	step := get(job.StartStep(ctx, "upload", broadcaster.RunOptions{}))
	get(alice.request(`{"op":"cancel","run":"export"}`))
	expect("a commit after a cancel is ErrRunCancelled", errors.Is(step.PointOfNoReturn(ctx), broadcaster.ErrRunCancelled), true)
	check(step.End(ctx, nil, errors.New("rollback failed")))
	<-job.Context().Done()
	check(job.End(ctx, nil, context.Cause(job.Context())))

	stopped := get(alice.request(`{"op":"get","run":"upload"}`))
	expect("state of the step", stopped.State, status.RunCancelled)
	expect("error of the step", string(stopped.Error), `"rollback failed"`)
	expect("state of the job", get(alice.request(`{"op":"get","run":"export"}`)).State, status.RunCancelled)
}
