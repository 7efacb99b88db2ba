package publishapi

import (
	"cmp"
	"mime"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/observability/failures"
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
	*sender
	request *httpapi.Request // nil in a batch

	format       bodyFormat
	conversation status.ConversationID
	key          string          // hash of the Idempotency-Key; empty without one
	keyScoped    bool            // scopeKey has seen the first status
	permitted    status.Category // the last category that passed the permission check
	target       ingest.Target   // of the status that is being validated
	generation   string          // of the conversation, when the request began

	ownAttempt map[string]bool // by run: Options.UsesAttempts has returned false
	lookupErr  *status.Error

	statusesRead int              // statuses read so far
	runSum       uint32           // checksum of the statuses that name a run
	pending      []*ingest.Status // checked, but not sent yet
	positions    []int            // index or line of each pending status

	stored      int    // number of leading statuses that are stored
	duplicates  int    // how many of those were duplicates
	sequence    uint64 // sequence of the last stored status
	unjoined    bool   // one of them is a delta whose run does not exist
	cancelled   bool   // one of them belongs to a run that a user has cancelled
	flushMillis int    // see ingest.Ack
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
	refusal := p.setConversation(conversation)
	if refusal != nil {
		return refusal
	}
	if err := p.request.CheckEncoding(); err != nil {
		return asStatusError(err)
	}
	if p.key, refusal = idempotencyKey(p.request.Header, p.Key.Name); refusal != nil {
		return refusal
	}
	return p.readEpoch()
}

func (p *publication) setConversation(conversation string) *status.Error {
	var err error
	if p.conversation, err = status.ParseConversationID(conversation); err != nil {
		return status.ErrBadRequest.Withf("%v", err)
	}
	if !p.Key.CoversConversation(p.conversation) {
		return p.forbid("conversation " + status.Quote(string(p.conversation)))
	}
	p.generation = p.api.opts.Generation(p.conversation)
	return p.api.sink.CheckStall(p.arrivedAt) // after a stall, that generation can be newer than the request
}

// reject reports a failure that occurred outside the sink, so that the sink counts it.
func (p *publication) reject(err *status.Error, position int) *failure {
	p.api.sink.Rejected(err)
	return &failure{err, position}
}

// add validates the next status and queues it. The payload must not change until flush.
func (p *publication) add(payload []byte, position int) *status.Error {
	category, refusal := p.permit(payload)
	if refusal != nil {
		return refusal
	}
	p.scopeKey(payload)
	valid, refusal := p.check(category, payload, p.statusID(p.statusesRead))
	if refusal != nil {
		return refusal
	}
	p.statusesRead++
	p.pending = append(p.pending, valid)
	p.positions = append(p.positions, position)
	return nil
}

// permit returns the category of a status, if the key may publish to it.
func (p *publication) permit(payload []byte) (status.Category, *status.Error) {
	if len(payload) > status.MaxMessageBytes {
		return "", errStatusTooLarge
	}
	category, err := status.CategoryOf(payload)
	if err != nil {
		return "", asStatusError(err)
	}
	if category != p.permitted {
		if !p.Key.MayPublish(p.conversation, category) || !p.api.opts.Permits(p.Key, p.conversation, category) {
			return "", p.forbid("category " + status.Quote(string(category)) + " of conversation " + status.Quote(string(p.conversation)))
		}
		p.permitted = category
	}
	return category, nil
}

// check validates a permitted status.
func (p *publication) check(category status.Category, payload []byte, defaultID string) (*ingest.Status, *status.Error) {
	p.target = ingest.Target{Conversation: p.conversation, Category: category}
	valid, refusal := p.api.sink.Validate(p.ctx, ingest.Published{Target: &p.target, Header: p.header, Data: payload, DefaultID: defaultID, ArrivedAt: p.arrivedAt})
	if refusal != nil {
		return nil, refusal
	}
	if check := p.api.opts.CheckRun; check != nil && p.format == formatArray {
		if refusal := check(p.ctx, p.conversation, category, valid.Data); refusal != nil {
			return nil, refusal
		}
	}
	if p.transport == failures.HTTP { // a single NATS status does not name its key either
		p.markRunStatus(valid)
	}
	return valid, p.lookupErr
}

// checkGeneration returns an error if the conversation was deleted since the request began.
func (p *publication) checkGeneration(payload []byte) *status.Error {
	if p.api.opts.Generation(p.conversation) != p.generation {
		return ingest.Deleted(p.conversation, payload)
	}
	return nil
}

func (p *publication) count(ack ingest.Ack) {
	p.stored++
	p.sequence = ack.Sequence
	p.flushMillis = ack.FlushMillis
	p.unjoined = p.unjoined || ack.Unjoined
	p.cancelled = p.cancelled || ack.CancelRequested
	if ack.Duplicate {
		p.duplicates++
	}
}

// flush stores the queued statuses, one burst after the other.
func (p *publication) flush() *failure {
	pending := p.pending
	positions := p.positions
	p.pending = pending[:0]
	p.positions = positions[:0]
	defer clear(pending)
	for len(pending) > 0 {
		n := 0
		for size := 0; n < min(len(pending), p.api.burst) && size < maxBurstBytes; n++ {
			size += len(pending[n].Data)
		}
		p.setProgressHeaders(pending[:n])
		authorize := func() *status.Error { return cmp.Or(p.AuthorizeSender(), p.checkGeneration(pending[0].Data)) }
		for i, outcome := range p.api.sink.StoreInOrder(pending[:n], authorize) {
			if outcome.Err != nil {
				return &failure{outcome.Err, positions[i]}
			}
			p.count(outcome.Ack)
			pending[i].Release()
		}
		pending = pending[n:]
		positions = positions[n:]
	}
	return nil
}
