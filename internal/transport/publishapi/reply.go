package publishapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// How much of a refused body is still read.
const (
	discardTime   = 5 * time.Second        // from a valid key
	briefDiscard  = 500 * time.Millisecond // after revocation or shutdown, and without a valid key
	strangerBytes = 8 << 20                // without a valid key
)

// nowhere is the position of a failure that concerns the whole request.
const nowhere = -1

// failure ends a request.
type failure struct {
	err      *status.Error
	position int // an array's index or a stream's line, or nowhere
}

func withCode(code int, e *status.Error) *status.Error {
	changed := *e
	changed.Code = code
	return &changed
}

func asStatusError(err error) *status.Error {
	if e, ok := errors.AsType[*status.Error](err); ok {
		return e
	}
	return status.ErrUnavailable.Withf("the status stream is not available at the moment: publish again with the same Idempotency-Key")
}

// forHTTP gives an error of the NATS protocol its HTTP status.
func forHTTP(e *status.Error) *status.Error {
	switch {
	case e.ErrCode == status.ErrUnknownConversation.ErrCode:
		return withCode(http.StatusNotFound, e)
	case e.ErrCode == status.ErrTooLarge.ErrCode:
		return withCode(http.StatusRequestEntityTooLarge, e)
	case e.ErrCode < status.ErrBadSubject.ErrCode: // JetStream's
		return status.ErrUnavailable.Withf("the stream did not store the status: %s", e.Description)
	}
	return e
}

// result is the body of a successful response.
func (p *publication) result() []byte {
	if saw := p.api.opts.OnSequence; saw != nil {
		saw(p.sequence)
	}
	out := append(make([]byte, 0, 112), `{"seq":`...)
	out = strconv.AppendUint(out, p.sequence, 10)
	out = append(out, `,"epoch":`...)
	out = strconv.AppendQuote(out, p.epoch)
	out = append(out, `,"duplicate":`...)
	out = strconv.AppendBool(out, p.stored > 0 && p.duplicates == p.stored)
	if p.form != single {
		out = fmt.Appendf(out, `,"stored":%d,"duplicates":%d`, p.stored, p.duplicates)
	}
	return append(out, "}\n"...)
}

// refuse answers an authenticated request that failed.
func (p *publication) refuse(w http.ResponseWriter, b *body, f *failure) {
	e, fields := forHTTP(f.err), ""
	switch {
	case f.position == nowhere:
	case p.form == array:
		e, fields = e.Withf("index %d: %s", f.position, e.Description), fmt.Sprintf(`,"index":%d`, f.position)
	case p.form == stream:
		e, fields = e.Withf("line %d: %s", f.position, e.Description), fmt.Sprintf(`,"line":%d`, f.position)
	}
	if p.form != single {
		fields += fmt.Sprintf(`,"stored":%d`, p.stored)
	}
	writeError(w, b, e, 0, fields)
	if p.ctx.Err() != nil {
		b.discard(context.Background(), briefDiscard, math.MaxInt64)
		return
	}
	b.discard(p.ctx, discardTime, math.MaxInt64)
}

// refuseStranger answers a request without a valid service key, and closes its connection.
func refuseStranger(w http.ResponseWriter, b *body, e *status.Error, retryAfter int) {
	w.Header().Set("Connection", "close")
	writeError(w, b, e, retryAfter, "")
	b.discard(context.Background(), briefDiscard, strangerBytes)
}

// writeError sends the usual error object with further fields, each preceded by a comma.
func writeError(w http.ResponseWriter, b *body, e *status.Error, retryAfter int, fields string) {
	if e.Retryable() {
		retryAfter = max(retryAfter, 1)
	}
	sse.SetRefusal(w.Header(), retryAfter, e)
	content := clienterr.JSON(e, retryAfter)
	b.reply(w, e.Code, append(content[:len(content)-len("}}")], fields+"}}\n"...))
}
