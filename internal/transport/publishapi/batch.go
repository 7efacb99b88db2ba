package publishapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// resultAlone is for a status that would keep its batch's reply waiting. It is no rejection.
var resultAlone = func() string {
	reply := status.ErrUnavailable.Withf("the conversation has to be looked up: publish this status alone").Response()
	return strings.TrimSuffix(string(reply), "}") + `,"alone":true}`
}()

func (a *API) publishBatch(ctx context.Context, r *httpapi.Request, id bearer.Identity) error {
	if r.Header.Get("Idempotency-Key") != "" {
		return errBatchWithAKey
	}
	r.Timeout = a.opts.BodyTimeout
	var check batchCheck
	body, err := r.ReadCheckedBody(maxBatchBytes, &check)
	var items []batchItem
	refusal := check.refusal
	if err == nil {
		items, refusal = check.parse(body)
	}
	if refusal != nil {
		a.sink.Rejected(refusal)
		return httpapi.FromNATS(refusal)
	}
	if err != nil {
		return err
	}
	b := batch{sender: a.httpSender(ctx, r, id), waitsForLookups: r.Header.Get("Prefer") != "wait=0"}
	return r.ReplyRaw(http.StatusOK, b.publish(items))
}

// PublishBatch serves a batch that has arrived over NATS, and returns the reply.
func (a *API) PublishBatch(from Publisher, body []byte) []byte {
	items, refusal := parseWholeBatch(body)
	if refusal != nil {
		a.sink.Rejected(refusal)
		a.record(from.Key.Name, failures.NATS, "", refusal)
		return refusal.Response()
	}
	b := batch{sender: &sender{Publisher: from, api: a, ctx: a.running, transport: failures.NATS}}
	return b.publish(items)
}

// batch gives each item the checks of a request of its own, and stores them together.
type batch struct {
	*sender
	waitsForLookups bool
}

// batchEntry is an item on its way.
type batchEntry struct {
	publication
	item     batchItem
	category status.Category
	refusal  *status.Error
	isAlone  bool // see resultAlone
}

// publish returns the reply.
func (b *batch) publish(items []batchItem) []byte {
	entries := make([]batchEntry, len(items))
	ready := make([]*batchEntry, 0, len(items))
	ofAll := b.readEpoch()
	var lookups sync.WaitGroup
	for i, item := range items {
		e := &entries[i]
		e.sender = b.sender
		e.item = item
		e.refusal = cmp.Or(e.checkRights(), ofAll)
		switch {
		case e.refusal != nil:
			b.api.sink.Rejected(e.refusal)
		case b.api.sink.Knows(e.conversation, e.category):
			ready = append(ready, e)
		case b.waitsForLookups:
			lookups.Go(func() { b.store([]*batchEntry{e}) })
		default:
			e.isAlone = true
		}
	}
	b.store(ready)
	lookups.Wait()
	return b.reply(entries)
}

func (e *batchEntry) checkRights() (refusal *status.Error) {
	if refusal = e.setConversation(e.item.conversation); refusal == nil {
		e.category, refusal = e.permit(e.item.payload)
	}
	return refusal
}

// store validates the entries, and waits until the valid ones have their outcomes.
func (b *batch) store(entries []*batchEntry) {
	valid := entries[:0]
	msgs := make([]*nats.Msg, 0, len(entries))
	for _, e := range entries {
		m, refusal := e.check(e.category, e.item.payload, e.item.id)
		if refusal != nil {
			e.refusal = refusal
			b.api.sink.Rejected(e.refusal)
			continue
		}
		valid = append(valid, e)
		msgs = append(msgs, m)
	}
	for i, outcome := range b.api.sink.StoreEach(msgs, batchAuthorizer{b.sender, valid}) {
		valid[i].refusal = outcome.Err
		valid[i].count(outcome.Ack)
	}
}

type batchAuthorizer struct {
	*sender
	entries []*batchEntry
}

func (a batchAuthorizer) AuthorizeItem(index int) *status.Error {
	return a.entries[index].checkGeneration()
}

func (b *batch) reply(entries []batchEntry) []byte {
	const usualResultBytes = 80
	out := append(make([]byte, 0, usualResultBytes*(len(entries)+1)), `{"results":[`...)
	for i := range entries {
		if i > 0 {
			out = append(out, ',')
		}
		switch e := &entries[i]; {
		case e.isAlone:
			out = append(out, resultAlone...)
		case e.refusal != nil:
			out = append(out, e.reportRefusal()...)
		default:
			out = e.appendResult(out)
		}
	}
	return append(out, "]}"...)
}

// reportRefusal records the entry's error, and returns it as its transport would for a single status.
func (e *batchEntry) reportRefusal() []byte {
	if e.transport == failures.NATS {
		e.api.record(e.Key.Name, e.transport, e.item.conversation, e.refusal)
		return e.refusal.Response()
	}
	err := e.httpError(&failure{e.refusal, noPosition})
	e.api.record(e.Key.Name, e.transport, e.item.conversation, err)
	return err.Encode(http.Header{})
}
