//go:build scenario

package scenario

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

var _ = operations.add("job", operation{weight: 2, run: func(a *actor) {
	if c := a.useConversation(anyConversation); c != nil {
		a.inBackground(func(a *actor) { a.runJob(c) })
	}
}})

// runJob writes words, asks a question, and writes the answer. A page follows the run and answers.
func (a *actor) runJob(c *conversation) {
	var words []string
	a.mu.Lock()
	for range 5 + a.random.IntN(25) {
		words = append(words, a.newWordLocked(c)+" ")
	}
	token := a.tokenLocked(a.owner, "viewer")
	a.mu.Unlock()
	run := "job-" + strings.TrimSpace(words[0])
	library := pick(a.random, []string{"Go", "npm"})
	name := fmt.Sprintf("the %s job %s in %s", library, run, c.id)
	a.log(c.id, "start %s", name)

	ctx, cancel := context.WithTimeout(a.ctx, operationLimit)
	defer cancel()
	var shown struct{ State, Text string }
	var viewErr error
	var viewing sync.WaitGroup
	viewing.Go(func() {
		args := object{"address": a.publishers.viewerLink.Address(), "token": token, "conversation": c.id, "run": run}
		viewErr = a.javaScript.call(ctx, "viewer", "view", args, &shown, nil)
	})
	var err error
	if library == "Go" {
		err = a.publishers.jobs.Job(ctx, status.ConversationID(c.id), run, writeAndAsk(words))
	} else {
		args := object{"address": a.publishers.jobLink.Address(), "token": a.serviceToken, "conversation": c.id, "run": run, "words": words}
		err = a.javaScript.call(ctx, "service", "job", args, nil, nil)
	}
	if err != nil {
		a.violate(ruleRecovery, c.id, "%s has failed: %v", name, err)
		cancel()
		return
	}
	viewing.Wait()
	a.log(c.id, "%s has ended", name)

	want := strings.Join(words, "") + "yes"
	if viewErr != nil || shown.State != string(status.RunCompleted) {
		a.violate(ruleRecovery, c.id, "%s has finished, but its page shows %q: %v", name, shown.State, viewErr)
		return
	}
	if shown.Text != want {
		a.violate(ruleDelivery, c.id, "the page of %s shows %q, want %q", name, shown.Text, want)
	}
	stored, err := a.publishers.jobs.GetRun(ctx, status.ConversationID(c.id), run)
	if err != nil {
		a.violate(ruleRecovery, c.id, "%s cannot be read: %v", name, err)
	} else if stored.Parts["answer"] != want {
		a.violate(ruleDelivery, c.id, "%s has the text %q, want %q", name, stored.Parts["answer"], want)
	}
}

func writeAndAsk(words []string) broadcaster.Work {
	return func(ctx context.Context, job *broadcaster.Job) (any, error) {
		for _, word := range words {
			sleep(ctx, 100*time.Millisecond)
			if _, err := io.WriteString(job.Part("answer"), word); err != nil {
				return nil, err
			}
		}
		answer, err := job.Ask(ctx, broadcaster.Question{Text: "Go on?", Options: []string{"yes", "no"}})
		if err != nil {
			return nil, err
		}
		return io.WriteString(job.Part("answer"), answer.Text())
	}
}
