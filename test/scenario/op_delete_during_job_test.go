//go:build scenario

package scenario

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/status"
)

// It deletes a conversation of its own while a job writes to it, and gives the id to another user. Nobody stops the
// job, its retry or a pending publish, and the former owner keeps a token.
var _ = operations.add("delete during a job", operation{weight: 1, run: func(a *actor) {
	a.inBackground((*actor).deleteDuringJob)
}})

const (
	deletedRun  = "import"
	formerText  = "former-secret "
	nextText    = "next-secret"
	formerOwner = "former"
	nextOwner   = "next"
)

func (a *actor) deleteDuringJob() {
	a.mu.Lock()
	a.pageCount++
	id := fmt.Sprint("deleted", a.pageCount)
	a.mu.Unlock()
	c := status.ConversationID(id)
	library := pick(a.random, []string{"Go", "npm"})
	isAway := a.random.IntN(3) > 0
	reusesRun := a.random.IntN(2) == 0
	a.log(id, "start a %s job in %s; its worker is away: %t; the next owner queues its id: %t", library, id, isAway, reusesRun)
	ctx, cancel := context.WithTimeout(a.ctx, 2*operationLimit)
	defer cancel()
	l := a.addLink(&link{name: "the worker of " + id, address: (*node).httpAddress, reliable: true})
	var former sync.WaitGroup
	defer former.Wait()

	a.giveID(id, formerOwner)
	formerToken := a.tokenFor(formerOwner, id)
	former.Go(func() { a.workUntilStopped(ctx, library, l, id) })
	a.retryUntil(ctx, id, "the job writes", func() bool {
		run, err := a.publishers.jobs.GetRun(ctx, c, deletedRun)
		return err == nil && run.Parts["log"] != ""
	})
	if isAway {
		a.setUnreachable(l, true)
		former.Go(func() { a.publishOnce(ctx, library, l, id) })
		a.sleep(2 * maxStall) // an age lacks the time that its request is on the way, and Node.js can lag by seconds here
	}
	a.change(id, http.MethodDelete, "/conversations/"+id, nil)
	a.resolveDoubt()
	a.giveID(id, nextOwner)
	if reusesRun {
		a.retryUntil(ctx, id, "the run is queued", func() bool {
			_, err := a.publishers.jobs.QueueRun(ctx, c, deletedRun, broadcaster.RunOptions{})
			return err == nil
		})
	}
	a.setUnreachable(l, false)
	former.Wait()
	if !reusesRun {
		a.workUntilStopped(ctx, library, l, id) // as the queue's retry does
	}
	a.checkNextOwner(ctx, id, formerToken, reusesRun)
}

func (a *actor) checkNextOwner(ctx context.Context, id, formerToken string, hasRun bool) {
	a.retryUntil(ctx, id, "the next owner's status is stored", func() bool {
		_, err := a.publishers.jobs.Publish(ctx, status.ConversationID(id), status.Message{ID: "next", Category: "info", Text: nextText})
		return err == nil
	})
	read := func(n *node, path, token string) (int, []byte) {
		code, reply, _ := request(ctx, http.MethodGet, "http://"+n.httpAddress()+"/v1/conversations/"+id+path, token, nil)
		return code, reply
	}
	for _, path := range []string{"/history?after=0", "/runs"} {
		var code int
		var reply []byte
		a.retryUntil(ctx, id, "the next owner reads "+path, func() bool {
			code, reply = read(pick(a.random, a.nodes), path, a.tokenFor(nextOwner, id))
			return code == http.StatusOK
		})
		isRunWrong := code == http.StatusOK && path == "/runs" && bytes.Contains(reply, []byte(`"queued":true`)) != hasRun
		if bytes.Contains(reply, []byte(strings.TrimSpace(formerText))) || bytes.Contains(reply, []byte(`"job":true`)) || isRunWrong {
			a.violate(ruleAccess, id, "the next owner of %s has read %.500s", id, reply)
		}
	}
	for _, n := range a.nodes {
		if _, reply := read(n, "/history?after=0", formerToken); bytes.Contains(reply, []byte(nextText)) {
			a.violate(ruleAccess, id, "a token from before the deletion of %s has read %.500s through %s", id, reply, n)
		}
	}
	a.log(id, "the next owner of %s is checked", id)
}

func (a *actor) giveID(id, owner string) {
	if !a.plan.accessInToken {
		a.change(id, http.MethodPut, "/conversations/"+id, object{"owner": owner})
		a.resolveDoubt()
	}
}

// tokenFor signs a token for a user who has one conversation.
func (w *world) tokenFor(name, conversation string) string {
	return w.sign(jwt.MapClaims{"sub": name, "conversations": []string{conversation}})
}

// workUntilStopped runs a job that writes for ever.
func (a *actor) workUntilStopped(ctx context.Context, library string, l *link, id string) {
	var err error
	if library == "Go" {
		err = a.connectGo(l.Address()).Job(ctx, status.ConversationID(id), deletedRun, func(ctx context.Context, job *broadcaster.Job) (any, error) {
			for sleep(ctx, 100*time.Millisecond) {
				if _, err := io.WriteString(job.Part("log"), formerText); err != nil {
					return nil, err
				}
			}
			return nil, ctx.Err()
		})
	} else {
		args := object{"address": l.Address(), "token": a.serviceToken, "conversation": id, "run": deletedRun, "word": formerText}
		err = a.javaScript.call(ctx, "service", "endlessJob", args, nil, nil)
	}
	if err != nil && a.ctx.Err() == nil {
		a.violate(ruleRecovery, id, "the %s job in %s has not stopped as after a cancel: %v", library, id, err)
	}
}

// publishOnce leaves the retries to the library, which may also give up.
func (a *actor) publishOnce(ctx context.Context, library string, l *link, id string) {
	send := a.sendWithNPM
	if library == "Go" {
		send = a.sendWithGo
	}
	_, err := send(l.Address())(ctx, &published{text: strings.TrimSpace(formerText), generation: &generation{id: id}, category: "info"})
	a.log(id, "the pending publish to %s has ended: %v", id, err)
}

func (w *world) setUnreachable(l *link, unreachable bool) {
	w.mu.Lock()
	l.unreachable = unreachable
	w.routeLocked(l)
	w.mu.Unlock()
	if unreachable {
		l.Each((*proxytest.Conn).Cut)
	}
}

func (a *actor) retryUntil(ctx context.Context, about, what string, succeeds func() bool) {
	for !succeeds() {
		if !sleep(ctx, 300*time.Millisecond) {
			a.violate(ruleRecovery, about, "timed out in %s before %s", about, what)
			return
		}
	}
}
