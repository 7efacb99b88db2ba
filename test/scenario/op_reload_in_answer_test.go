//go:build scenario

package scenario

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

var _ = operations.add("reload in an answer", operation{weight: 2, run: func(a *actor) {
	if c := a.useConversation(anyConversation); c != nil {
		a.inBackground(func(a *actor) { a.reloadInAnswer(c) })
	}
}})

const (
	wordPause = 100 * time.Millisecond
	// maxWords ends an answer whose page cannot reload, because of a fault.
	maxWords         = 100
	wordsAfterReload = 5
)

// reloadInAnswer streams an answer until its page has been reloaded, and then a little more.
func (a *actor) reloadInAnswer(c *conversation) {
	function := pick(a.random, []string{"withClient", "withNatsClient"})
	a.mu.Lock()
	run := "answer-" + a.newWordLocked(c)
	args := object{
		"address":      a.publishers.viewerLink.Address(),
		"token":        a.tokenLocked(a.owner, "viewer"),
		"conversation": c.id,
		"run":          run,
		"library":      pick(a.random, natsLibraries),
	}
	a.mu.Unlock()
	answer := &answer{name: fmt.Sprintf("%s in %s (%s)", run, c.id, function), conversation: c.id}
	a.log(c.id, "start %s", answer.name)

	ctx, cancel := context.WithTimeout(a.ctx, operationLimit)
	defer cancel()
	var reloaded, ended atomic.Bool
	result := make(chan error, 1)
	go func() { // ends with ctx
		result <- a.publishers.jobs.Job(ctx, status.ConversationID(c.id), run, a.streamAnswer(c, answer, &reloaded))
		ended.Store(true)
	}()
	hasText := func(p *answerPage) bool { return len(p.texts) > 0 || ended.Load() }

	firstCtx, closeFirst := context.WithCancel(ctx)
	a.awaitAnswerPage(ctx, a.openAnswerPage(firstCtx, answer, function, args), hasText)
	sleep(ctx, between(a.random, wordPause, 10*wordPause))
	closeFirst()
	a.log(c.id, "reload the page of %s", answer.name)
	second := a.openAnswerPage(ctx, answer, function, args)
	a.awaitAnswerPage(ctx, second, hasText)
	reloaded.Store(true)

	if err := <-result; err != nil {
		a.violate(ruleRecovery, c.id, "%s has failed: %v", answer.name, err)
		return
	}
	a.mu.Lock()
	answer.completed = a.now()
	a.mu.Unlock()
	a.awaitAnswerPage(ctx, second, func(p *answerPage) bool { return p.state != "" })
	a.log(c.id, "%s has ended", answer.name)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answers = append(a.answers, answer)
}

func (w *world) streamAnswer(c *conversation, answer *answer, reloaded *atomic.Bool) broadcaster.Work {
	return func(ctx context.Context, job *broadcaster.Job) (any, error) {
		for left := maxWords; left > 0 && sleep(ctx, wordPause); left-- {
			if reloaded.Load() {
				left = min(left, wordsAfterReload)
			}
			w.mu.Lock()
			word := w.newWordLocked(c) + " "
			answer.text += word
			w.mu.Unlock()
			if _, err := io.WriteString(job.Part("answer"), word); err != nil {
				return nil, err
			}
		}
		return nil, ctx.Err()
	}
}

// openAnswerPage opens a page of js/answer.mjs, until ctx ends.
func (w *world) openAnswerPage(ctx context.Context, answer *answer, function string, args object) *answerPage {
	p := &answerPage{}
	w.mu.Lock()
	answer.pages = append(answer.pages, p)
	w.mu.Unlock()
	report := func(r pageReport) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if r.Text == "" {
			w.trace("a page of %s reports %s", answer.name, encode(r))
		} else {
			p.texts = append(p.texts, r.Text)
		}
		if r.Ended != "" {
			p.state = r.Ended
		}
	}
	go func() { // ends with ctx
		if err := w.javaScript.call(ctx, "answer", function, args, nil, report); ctx.Err() == nil {
			report(pageReport{Ended: fmt.Sprint("the page has ended: ", err)})
		}
	}()
	return p
}

// awaitAnswerPage calls isDone with world.mu held. It leaves any complaint to the oracle.
func (w *world) awaitAnswerPage(ctx context.Context, p *answerPage, isDone func(*answerPage) bool) {
	for done := false; !done && sleep(ctx, wordPause); {
		w.mu.Lock()
		done = isDone(p)
		w.mu.Unlock()
	}
}
