//go:build scenario

package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

var _ = operations.add("share a run", operation{weight: 2, run: func(a *actor) {
	if c := a.useConversation(anyConversation); c != nil {
		a.inBackground(func(a *actor) { a.shareRun(c) })
	}
}})

// shareRun makes a link to a job, whose step then streams beside another job. With that link, one page
// follows the step, and another subscribes to the whole conversation.
func (a *actor) shareRun(c *conversation) {
	kind := pick(a.random, pageKinds.names())
	a.mu.Lock()
	run := "shared-" + a.newWordLocked(c)
	a.mu.Unlock()
	step := run + ".step"
	shared := &sharedRun{name: fmt.Sprintf("the link to %s in %s (%s)", run, c.id, kind), opened: a.now()}
	shared.step = &answer{name: fmt.Sprintf("%s in %s (through a link)", step, c.id), conversation: c.id}
	a.log(c.id, "make %s", shared.name)

	ctx, cancel := context.WithTimeout(a.ctx, operationLimit)
	defer cancel()
	token, err := a.createLink(ctx, c, run)
	if err != nil {
		a.violate(ruleRecovery, c.id, "%s cannot be made: %v", shared.name, err)
		return
	}
	a.openLinkPage(ctx, c, shared, kind, token)
	args := object{"address": a.publishers.viewerLink.Address(), "token": token, "conversation": c.id, "run": step}
	follower := a.openAnswerPage(ctx, shared.step, "withClient", args)

	var isShown atomic.Bool
	var besideErr error
	var others sync.WaitGroup
	jobs, id := a.publishers.jobs, status.ConversationID(c.id)
	others.Go(func() { besideErr = jobs.Job(ctx, id, "beside-"+run, a.streamAnswer(c, &answer{}, &isShown)) })
	go func() { // ends with ctx
		a.awaitAnswerPage(ctx, follower, func(p *answerPage) bool { return len(p.texts) > 0 })
		isShown.Store(true)
	}()
	err = jobs.Job(ctx, id, run, func(ctx context.Context, _ *broadcaster.Job) (any, error) {
		// During a fault the work begins before its run is stored, and a step needs its parent.
		for _, err := jobs.GetRun(ctx, id, run); err != nil; _, err = jobs.GetRun(ctx, id, run) {
			if !sleep(ctx, time.Second) {
				return nil, err
			}
		}
		return nil, jobs.Job(ctx, id, step, a.streamAnswer(c, shared.step, &isShown), broadcaster.JobOptions{Parent: run})
	})
	others.Wait()
	a.mu.Lock()
	shared.step.completed = a.now()
	a.sharedRuns = append(a.sharedRuns, shared)
	a.mu.Unlock()
	if err != nil || besideErr != nil {
		a.violate(ruleRecovery, c.id, "the jobs of %s have ended with %v and %v", shared.name, err, besideErr)
		return
	}
	a.awaitAnswerPage(ctx, follower, func(p *answerPage) bool { return p.state != "" })
	a.log(c.id, "the jobs of %s have ended", shared.name)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answers = append(a.answers, shared.step)
}

// createLink asks random nodes, whatever their state, until one returns the token of a link.
func (a *actor) createLink(ctx context.Context, c *conversation, run string) (string, error) {
	for {
		target := fmt.Sprintf("http://%s/v1/admin/conversations/%s/links", pick(a.random, a.nodes).adminAddress(), c.id)
		code, reply, err := request(ctx, http.MethodPost, target, a.operatorToken, object{"run": run})
		var link struct{ Token string }
		if err == nil && code == http.StatusCreated && json.Unmarshal(reply, &link) == nil {
			return link.Token, nil
		}
		if !sleep(ctx, time.Second) {
			return "", fmt.Errorf("the last reply was %d %s (%v)", code, reply, err)
		}
	}
}

// openLinkPage opens a page of any kind, until ctx ends.
func (a *actor) openLinkPage(ctx context.Context, c *conversation, shared *sharedRun, kind, token string) {
	a.mu.Lock()
	a.pageCount++
	options := pageOptions{
		Name: fmt.Sprint("page", a.pageCount), Address: a.publishers.viewerLink.Address(), Token: token,
		Watches: []watchOptions{{Conversation: c.id, Categories: categories, Wildcard: true}},
		Library: pick(a.random, natsLibraries), History: 200,
	}
	a.mu.Unlock()
	report := func(r pageReport) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.trace("%s reports %s", shared.name, encode(r))
		if r.Text != "" {
			shared.received = append(shared.received, r)
		}
	}
	go func() { // ends with ctx
		if err := pageKinds[kind].run(ctx, a.world, options, report); ctx.Err() == nil {
			a.violate(ruleRecovery, c.id, "the page of %s has ended: %v", shared.name, err)
		}
	}()
}
