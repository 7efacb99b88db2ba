package publishapi

import (
	"context"
	"mime"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// maxBurstBytes limits the total size of a burst.
const maxBurstBytes = 256 << 10

// bodyFormat is the format of a request body.
type bodyFormat int

const (
	formatSingle bodyFormat = iota
	formatArray
	formatStream
)

// publication is one authenticated request, or one item of a batch.
type publication struct {
	api      *API
	ctx      context.Context // ends on revocation and shutdown
	request  *httpapi.Request
	identity bearer.Identity

	format       bodyFormat
	conversation status.ConversationID
	header       nats.Header     // added to every status
	key          string          // hash of the Idempotency-Key; empty without one
	keyScoped    bool            // scopeKey has seen the first status
	permitted    status.Category // the last category that passed the permission check
	epoch        string
	generation   string // of the conversation, when the request began

	ownAttempt map[string]bool // by run: Options.UsesAttempts has returned false
	lookupErr  *status.Error

	statusesRead int         // statuses read so far
	runSum       uint32      // checksum of the statuses that name a run
	pending      []*nats.Msg // checked, but not sent yet
	positions    []int       // index or line of each pending status

	stored     int    // number of leading statuses that are stored
	duplicates int    // how many of those were duplicates
	sequence   uint64 // sequence of the last stored status
	unjoined   bool   // one of them is a delta whose run does not exist
	cancelled  bool   // one of them belongs to a run that a user has cancelled
}

func (p *publication) run() *failure {
	if isNDJSON(p.request.Header.Get("Content-Type")) {
		p.format = formatStream
	}
	if err := p.validateRequest(p.request.PathValue("conversation")); err != nil {
		return p.reject(err, noPosition)
	}
	read := p.readJSON
	if p.format == formatStream {
		read = p.readStream
	}
	if f := read(); f != nil || p.sequence > 0 {
		return f
	}
	if p.stored > 0 { // all were skipped: the earlier request was much longer
		return p.reject(errKeyReused, noPosition)
	}
	if err := p.api.sink.Admit(p.ctx, p.conversation); err != nil { // the body had no status
		return &failure{err, noPosition}
	}
	return nil
}

func isNDJSON(contentType string) bool {
	if contentType == "application/json" {
		return false
	}
	name, _, _ := strings.Cut(contentType, ";")
	name, _, _ = mime.ParseMediaType(name)
	_, subtype, _ := strings.Cut(name, "/")
	return slices.Contains([]string{"ndjson", "jsonl", "jsonlines", "json-lines"}, strings.TrimPrefix(subtype, "x-"))
}

// validateRequest checks everything except the body.
func (p *publication) validateRequest(conversation string) *status.Error {
	r := p.request
	var err error
	if p.conversation, err = status.ParseConversationID(conversation); err != nil {
		return status.ErrBadRequest.Withf("%v", err)
	}
	if !p.identity.Key.CoversConversation(p.conversation) {
		return p.forbid("conversation " + status.Quote(string(p.conversation)))
	}
	p.generation = p.api.opts.Generation(p.conversation)
	if err := r.CheckEncoding(); err != nil {
		return asStatusError(err)
	}
	var refusal *status.Error
	if p.key, refusal = idempotencyKey(r.Header, p.identity.Key.Name); refusal != nil {
		return refusal
	}
	if parent := r.Header.Get("Traceparent"); parent != "" {
		p.header = nats.Header{"traceparent": {parent}}
		if state := r.Header.Values("Tracestate"); len(state) > 0 {
			p.header["tracestate"] = []string{strings.Join(state, ",")}
		}
	}
	// Read the epoch first. A sequence paired with an outdated epoch is rejected later, which
	// loses nothing.
	if p.epoch, err = p.api.history.Epoch(p.ctx); err != nil {
		return asStatusError(err)
	}
	return nil
}

func (p *publication) forbid(target string) *status.Error {
	return p.api.auth.Forbid(p.request.Request, p.identity, "the key may not publish to "+target).Err
}

// reject reports a failure that occurred outside the sink, so that the sink counts it.
func (p *publication) reject(err *status.Error, position int) *failure {
	p.api.sink.Rejected(err)
	return &failure{err, position}
}

// add validates the next status and queues it. The payload must not change until flush.
func (p *publication) add(payload []byte, position int) *status.Error {
	if len(payload) > status.MaxMessageBytes {
		return errStatusTooLarge
	}
	category, err := status.CategoryOf(payload)
	if err != nil {
		return asStatusError(err)
	}
	p.scopeKey(payload)
	if category != p.permitted {
		key := p.identity.Key
		if !key.MayPublish(p.conversation, category) || !p.api.opts.Permits(key, p.conversation, category) {
			return p.forbid("category " + status.Quote(string(category)) + " of conversation " + status.Quote(string(p.conversation)))
		}
		p.permitted = category
	}
	m, refusal := p.api.sink.Check(p.ctx, ingest.Submission{
		Conversation: p.conversation, Category: category, Payload: payload, Header: p.header, DefaultID: p.statusID(p.statusesRead),
	})
	if refusal != nil {
		return refusal
	}
	if check := p.api.opts.CheckRun; check != nil && p.format == formatArray {
		if refusal := check(p.ctx, p.conversation, category, m.Data); refusal != nil {
			return refusal
		}
	}
	p.setRunHeaders(m)
	if p.lookupErr != nil {
		return p.lookupErr
	}
	p.statusesRead++
	p.pending, p.positions = append(p.pending, m), append(p.positions, position)
	return nil
}

// authorize checks that the key is still valid, and the conversation still the same.
func (p *publication) authorize() *status.Error {
	var stale *status.Error
	if await := p.api.opts.AwaitKeys; await != nil {
		stale = await(p.ctx)
	}
	if stale != nil && p.ctx.Err() == nil { // a known revocation takes precedence
		return stale
	}
	if err := p.api.auth.Check(p.ctx, p.identity); err != nil {
		return asStatusError(err)
	}
	if p.api.opts.Generation(p.conversation) != p.generation {
		return ingest.Deleted(p.conversation)
	}
	return stale
}

// flush stores the queued statuses, one burst after the other.
func (p *publication) flush() *failure {
	pending, positions := p.pending, p.positions
	p.pending, p.positions = pending[:0], positions[:0]
	defer clear(pending)
	for len(pending) > 0 {
		n := 0
		for size := 0; n < min(len(pending), p.api.burst) && size < maxBurstBytes; n++ {
			size += len(pending[n].Data)
		}
		p.setProgressHeaders(pending[:n])
		acks, err := p.api.sink.StoreIf(pending[:n], p.authorize)
		for _, ack := range acks {
			p.stored, p.sequence, p.unjoined = p.stored+1, ack.Sequence, p.unjoined || ack.Unjoined
			p.cancelled = p.cancelled || ack.CancelRequested
			if ack.Duplicate {
				p.duplicates++
			}
		}
		if err != nil {
			return &failure{err, positions[len(acks)]}
		}
		pending, positions = pending[n:], positions[n:]
	}
	return nil
}
