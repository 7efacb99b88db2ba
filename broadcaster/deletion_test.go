package broadcaster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s scenario) deleteRun(name string) {
	get(s.server.operator.DeleteRun(s.ctx, s.conversation(), s.id(name)))
}

func (s scenario) replaceConversation() {
	get(s.server.operator.Delete(s.ctx, s.conversation()))
	s.createConversation()
}

// TestDeletion has what job_outcomes.json does not.
func TestDeletion(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"a run and its step stop": func(s scenario) {
			run := s.start("job", broadcaster.RunOptions{Attempt: 1})
			step := get(run.StartStep(run.Context(), s.id("step"), broadcaster.RunOptions{NotCancelable: true}))
			s.deleteRun("job")
			for _, r := range []*broadcaster.Run{step, run} {
				<-r.Context().Done()
				s.wantError(context.Cause(r.Context()), broadcaster.ErrRunCancelled)
				s.wantError(r.PointOfNoReturn(s.ctx), status.ErrRunDeleted)
				testkit.Must(s, r.End(s.ctx, nil, r.Context().Err()))
			}
			s.wantError(errorOnly(run.StartStep(s.ctx, s.id("next"), broadcaster.RunOptions{})), broadcaster.ErrRunDone)
			s.wantError(errorOnly(s.StartRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{Attempt: 2})), broadcaster.ErrRunDone)
			testkit.Must(s, s.start("job", broadcaster.RunOptions{}).End(s.ctx, nil, nil))
			s.wantEnd("job", status.RunCompleted, "")
		},
		"a run that has committed goes on": func(s scenario) {
			run := s.start("job", broadcaster.RunOptions{})
			testkit.Must(s, run.PointOfNoReturn(s.ctx))
			s.deleteRun("job")
			testkit.Must(s, errorOnly(fmt.Fprint(run.Part("answer"), "a")))
			step := get(run.StartStep(run.Context(), s.id("step"), broadcaster.RunOptions{}))
			for _, r := range []*broadcaster.Run{step, run} {
				testkit.Must(s, r.PointOfNoReturn(s.ctx))
				testkit.Must(s, r.Context().Err())
				testkit.Must(s, r.End(s.ctx, nil, nil))
			}
		},
	})
}

func TestPendingStatusMissesTheNextConversationAfterADeletion(t *testing.T) {
	t.Parallel()
	server := startServer(app.Options{})
	t.Cleanup(server.stop)
	token := server.newToken("worker")
	for form, refusals := range map[string]int32{"HTTP": 8, "NATS": 30} {
		t.Run(form+"/conversation deletion", func(t *testing.T) {
			d := delivery{scenario: scenario{t, server.app.Publisher(), form, server, waitContext(t)}, sent: new(sentRequests)}
			d.createConversation()
			publisher := d.connect(token)
			message := status.Message{Category: "info", Text: "a"}
			get(publisher.Publish(d.ctx, d.conversation(), message))
			d.network.setDown(true)
			var pending sync.WaitGroup
			var errs [2]error
			pending.Go(func() { _, errs[0] = publisher.Publish(d.ctx, d.conversation(), message) })
			pending.Go(func() {
				_, errs[1] = publisher.PublishBatch(d.ctx, []broadcaster.Outgoing{{Conversation: d.conversation(), Message: message}})
			})
			testkit.Eventually(t, "the publisher retries", func() bool { return d.network.refusals.Load() >= refusals })
			d.replaceConversation()
			d.network.setDown(false)
			pending.Wait()
			d.wantError(errs[0], status.ErrUnknownConversation)
			d.wantError(errs[1], status.ErrUnknownConversation)
			testkit.Must(t, errorOnly(publisher.Publish(d.ctx, d.conversation(), message)))
		})
	}
}
