package publishapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// resultAlone is for a status that would keep its batch's reply waiting, or that needs an age of its own. It
// is no rejection.
var resultAlone = func() string {
	reply := status.ErrUnavailable.Withf("the conversation has to be looked up: publish this status alone").Response()
	return strings.TrimSuffix(string(reply), "}") + `,"alone":true}`
}()

func (a *API) publishBatch(ctx context.Context, r *httpapi.Request, id bearer.Identity) error {
	if r.Header.Get("Idempotency-Key") != "" {
		return errBatchWithAKey
	}
	r.Timeout = a.opts.BodyTimeout
	b := spareBatches.Get().(*batch)
	defer b.release()
	body, err := r.ReadCheckedBody(maxBatchBytes, &b.check)
	var items []batchItem
	refusal := b.check.refusal
	if err == nil {
		items, refusal = b.check.parse(body)
	}
	if refusal != nil {
		a.sink.Rejected(refusal)
		return httpapi.FromNATS(refusal)
	}
	if err != nil {
		return err
	}
	b.sender = a.httpSender(ctx, r, id)
	b.waitsForLookups = r.Header.Get("Prefer") != "wait=0"
	return r.ReplyRaw(http.StatusOK, b.publish(items))
}

// PublishBatch serves a batch that has arrived over NATS, with the value of its status.HeaderAge. reply must
// not retain its argument.
func (a *API) PublishBatch(from Publisher, body []byte, age string, arrivedAt time.Time, reply func([]byte)) {
	b := spareBatches.Get().(*batch)
	defer b.release()
	items, refusal := b.check.parseWhole(body)
	if refusal != nil {
		a.sink.Rejected(refusal)
		a.record(from.Key.Name, failures.NATS, "", refusal)
		reply(refusal.Response())
		return
	}
	b.sender = &sender{Publisher: from, api: a, ctx: a.running, transport: failures.NATS, arrivedAt: arrivedAt}
	b.setHeader(nil, age)
	reply(b.publish(items))
}

// batch gives each item the checks of a request of its own, and stores them together.
type batch struct {
	*sender
	waitsForLookups bool
	check           batchCheck
	out             []byte // a buffer for the reply
}

var spareBatches = sync.Pool{New: func() any { return new(batch) }}

// release keeps the buffers of b for another batch.
func (b *batch) release() {
	clear(b.check.items)
	*b = batch{check: batchCheck{items: b.check.items[:0]}, out: b.out[:0]}
	spareBatches.Put(b)
}

// batchEntry is an item on its way.
type batchEntry struct {
	publication
	item     batchItem
	category status.Category
	refusal  *status.Error
	isAlone  bool // see resultAlone
}

var spareEntries = sync.Pool{New: func() any { return new(batchEntry) }}

func newBatchEntries(n int) []*batchEntry {
	entries := make([]*batchEntry, n)
	for i := range entries {
		entries[i] = spareEntries.Get().(*batchEntry)
	}
	return entries
}

func releaseBatchEntries(entries []*batchEntry) {
	for _, e := range entries {
		*e = batchEntry{}
		spareEntries.Put(e)
	}
}

// publish returns the reply.
func (b *batch) publish(items []batchItem) []byte {
	entries := newBatchEntries(len(items))
	defer releaseBatchEntries(entries)
	ready := make([]*batchEntry, 0, len(items))
	ofAll := b.readEpoch()
	var lookups sync.WaitGroup
	for i, item := range items {
		e := entries[i]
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
	statuses := make([]*ingest.Status, 0, len(entries))
	for _, e := range entries {
		checked, refusal := e.check(e.category, e.item.payload, e.item.id)
		if refusal != nil {
			e.refusal = refusal
			b.api.sink.Rejected(e.refusal)
			continue
		}
		valid = append(valid, e)
		statuses = append(statuses, checked)
	}
	for i, outcome := range b.api.sink.StoreEach(statuses, batchAuthorizer{b.sender, valid}) {
		valid[i].refusal = outcome.Err
		valid[i].count(outcome.Ack)
		statuses[i].Release()
	}
}

type batchAuthorizer struct {
	*sender
	entries []*batchEntry
}

func (a batchAuthorizer) AuthorizeItem(index int) *status.Error {
	e := a.entries[index]
	return e.checkGeneration(e.item.payload)
}

func (b *batch) reply(entries []*batchEntry) []byte {
	const usualResultBytes = 80
	out := append(slices.Grow(b.out, usualResultBytes*(len(entries)+1)), `{"results":[`...)
	for i, e := range entries {
		if i > 0 {
			out = append(out, ',')
		}
		switch {
		case e.isAlone, len(entries) > 1 && e.mayBeYounger():
			out = append(out, resultAlone...)
		case e.refusal != nil:
			out = append(out, e.reportRefusal()...)
		default:
			out = e.appendResult(out)
		}
	}
	b.out = append(out, "]}"...)
	return b.out
}

// mayBeYounger reports whether the entry may have been rejected only because the age of a batch is that of its
// oldest item.
func (e *batchEntry) mayBeYounger() bool {
	if !e.hasAge || e.refusal == nil {
		return false
	}
	return e.refusal.Is(status.ErrRunDeleted) || (e.refusal.Is(status.ErrUnknownConversation) && e.generation != "")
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
