package publishapi

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

var errStopping = status.ErrUnavailable.Withf("the server is shutting down: publish again with the same Idempotency-Key")

// noPosition is the position of a failure that concerns the whole request.
const noPosition = -1

// failure is an error that ends a request.
type failure struct {
	err      *status.Error
	position int // array index, stream line, or noPosition
}

func asStatusError(err error) *status.Error {
	return clienterr.Public(err, "the status stream is not available at the moment: publish again with the same Idempotency-Key")
}

// appendResult adds the body of a successful response.
func (p *publication) appendResult(out []byte) []byte {
	if onSequence := p.api.opts.OnSequence; onSequence != nil {
		onSequence(p.sequence)
	}
	out = append(out, `{"seq":`...)
	out = strconv.AppendUint(out, p.sequence, 10)
	out = append(out, `,"epoch":`...)
	out = strconv.AppendQuote(out, p.epoch)
	out = append(out, `,"duplicate":`...)
	out = strconv.AppendBool(out, p.stored > 0 && p.duplicates == p.stored)
	if p.format != formatSingle {
		out = fmt.Appendf(out, `,"stored":%d,"duplicates":%d`, p.stored, p.duplicates)
	}
	if p.unjoined {
		out = append(out, `,"joined":false`...)
	}
	if p.cancelled {
		out = append(out, `,"cancel_requested":true`...)
	}
	if p.flushMillis != 0 {
		out = append(out, `,"flush_ms":`...)
		out = strconv.AppendInt(out, int64(p.flushMillis), 10)
	}
	return append(out, '}')
}

// httpError returns the error for a failed request, with its position and the number of statuses
// that were stored before it.
func (p *publication) httpError(f *failure) *httpapi.Error {
	e := httpapi.FromNATS(f.err)
	fields := ""
	switch {
	case e.ErrCode < status.ErrBadSubject.ErrCode: // lower codes are JetStream's
		e = status.ErrUnavailable.Withf("the stream did not store the status: %s", e.Description)
	case e == httpapi.ErrBodyTooSlow:
		e = e.Withf("%s, and keep an idle stream open with empty lines", e.Description)
	}
	switch {
	case f.position == noPosition:
	case p.format == formatArray:
		e = e.Withf("index %d: %s", f.position, e.Description)
		fields = fmt.Sprintf(`,"index":%d`, f.position)
	case p.format == formatStream:
		e = e.Withf("line %d: %s", f.position, e.Description)
		fields = fmt.Sprintf(`,"line":%d`, f.position)
	}
	if p.format != formatSingle {
		fields += fmt.Sprintf(`,"stored":%d`, p.stored)
	}
	if runop.IsStorageFull(f.err) && !runop.IsStorageFull(e) { // the position has changed its description
		fields += `,"run_storage_full":true`
	}
	return &httpapi.Error{Err: e, Fields: fields}
}

// record adds a failed request or batch item to Options.Rejections.
func (a *API) record(key keyring.Name, transport string, conversation string, err error) {
	refusal, ok := errors.AsType[*status.Error](err)
	if !ok { // the reply could not be sent
		return
	}
	c, _ := status.ParseConversationID(conversation) // empty if it is invalid
	kind := failures.Kind{Key: string(key), Transport: transport, Operation: failures.Publish, Code: refusal.ErrCode}
	a.opts.Rejections.Record(kind, c, refusal.Description)
}
