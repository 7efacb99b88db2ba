//go:build scenario

package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

var _ = operations.add("load older statuses", operation{weight: 2, run: func(a *actor) {
	if c := a.useConversation(anyConversation); c != nil {
		a.inBackground(func(a *actor) { a.loadOlder(c) })
	}
}})

// pageQuery asks for the newest statuses, before a sequence unless that is 0.
type pageQuery struct {
	Conversation string `json:"conversation"`
	Token        string `json:"token"`
	Last         int    `json:"last"`
	Epoch        string `json:"epoch"`
	Before       uint64 `json:"before"`
}

// pageReply is one page, oldest first.
type pageReply struct {
	Statuses  []pageReport
	Truncated bool
	Older     bool
	Epoch     string
}

var pageReaders = registry[func(*actor, context.Context, pageQuery) (pageReply, error)]{
	"@statuswire/client": (*actor).readPageWithClient,
	"HTTP":               (*actor).readPageOverHTTP,
}

// loadOlder pages backwards from the newest status to the oldest. After an error, the user clicks again.
func (a *actor) loadOlder(c *conversation) {
	reader := pick(a.random, pageReaders.names())
	a.mu.Lock()
	p := &paging{name: fmt.Sprintf("paging backwards in %s with %s", c.id, reader), generation: c.current, opened: a.now()}
	query := pageQuery{Conversation: c.id, Token: a.tokenLocked(a.owner, "reader"), Last: 30 + a.random.IntN(200)}
	a.mu.Unlock()
	a.log(c.id, "start %s", p.name)

	ctx, cancel := context.WithTimeout(a.ctx, operationLimit)
	defer cancel()
	for {
		reply, err := pageReaders[reader](a, ctx, query)
		if err != nil {
			a.trace("%s, before %d: %v", p.name, query.Before, err)
			if !sleep(ctx, time.Second) {
				a.violate(ruleRecovery, c.id, "%s has not ended within %v: %v", p.name, operationLimit, err)
				return
			}
			continue
		}
		a.trace("%s, last %d before %d: %d statuses, older %t, truncated %t",
			p.name, query.Last, query.Before, len(reply.Statuses), reply.Older, reply.Truncated)
		a.addOlderPage(p, reply)
		if !reply.Older {
			break
		}
		if len(reply.Statuses) == 0 && !reply.Truncated {
			a.violate(ruleDelivery, c.id, "%s got an empty page before %d, but was told of older statuses", p.name, query.Before)
			return
		}
		if len(reply.Statuses) > 0 {
			query.Epoch = reply.Epoch
			query.Before = reply.Statuses[0].Seq
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pagings = append(a.pagings, p)
}

func (w *world) addOlderPage(p *paging, reply pageReply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	page := olderPage{truncated: reply.Truncated}
	for _, r := range reply.Statuses {
		page.arrivals = append(page.arrivals, arrival{w.statuses[r.Text], r.Seq, w.now()})
	}
	p.pages = append(p.pages, page)
}

func (a *actor) readPageWithClient(ctx context.Context, query pageQuery) (reply pageReply, err error) {
	args := object{"address": a.publishers.viewerLink.Address(), "query": query}
	err = a.javaScript.call(ctx, "older", "read", args, &reply, nil)
	return reply, err
}

// readPageOverHTTP asks any node, whatever its state.
func (a *actor) readPageOverHTTP(ctx context.Context, query pageQuery) (reply pageReply, err error) {
	parameters := url.Values{"last": {fmt.Sprint(query.Last)}}
	if query.Before != 0 {
		parameters.Set("epoch", query.Epoch)
		parameters.Set("before", fmt.Sprint(query.Before))
	}
	address := pick(a.random, a.nodes).httpAddress()
	target := fmt.Sprintf("http://%s/v1/conversations/%s/history?%s", address, query.Conversation, parameters.Encode())
	_, body, err := request(ctx, http.MethodGet, target, query.Token, nil)
	if err != nil {
		return reply, err
	}
	for text := range bytes.Lines(body) {
		var line struct {
			Seq    uint64
			Status *struct{ Text string }
			End    *struct {
				Epoch       string
				Truncated   uint64
				More, Older bool
			}
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return reply, err
		}
		switch {
		case line.Status != nil:
			reply.Statuses = append(reply.Statuses, pageReport{Text: line.Status.Text, Seq: line.Seq})
		case line.End != nil && !line.End.More:
			reply.Epoch = line.End.Epoch
			reply.Older = line.End.Older
			reply.Truncated = line.End.Truncated != 0
			return reply, nil
		default:
			return reply, errors.New(string(text))
		}
	}
	return reply, errors.New("the reply was cut off")
}
