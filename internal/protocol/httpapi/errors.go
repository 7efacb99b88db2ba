package httpapi

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Error is a status.Error with HTTP-specific details. The HTTP status is Err.Code.
type Error struct {
	Err *status.Error
	// RetryAfter is in seconds. An error that can be retried is sent with at least 1.
	RetryAfter int
	// Fields are further members of the error object, each preceded by a comma.
	Fields string
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns a bad_request error with a more specific HTTP status.
func Errorf(code int, format string, args ...any) *status.Error {
	return WithCode(code, status.ErrBadRequest.Withf(format, args...))
}

// WithCode returns a copy of e with another HTTP status.
func WithCode(code int, e *status.Error) *status.Error {
	changed := *e
	changed.Code = code
	return &changed
}

// FromNATS gives an error of the NATS protocol its HTTP status, where the two differ.
func FromNATS(e *status.Error) *status.Error {
	switch {
	case e.Is(status.ErrUnknownConversation):
		return WithCode(http.StatusNotFound, e)
	case e.Is(status.ErrTooLarge):
		return WithCode(http.StatusRequestEntityTooLarge, e)
	}
	return e
}

// Encode sets the headers of the error response and returns its body.
func (e *Error) Encode(h http.Header) []byte {
	SetContentHeaders(h, "application/json")
	retryAfter := max(e.RetryAfter, runop.HeldSeconds(e.Err))
	if e.Err.Retryable() {
		retryAfter = max(retryAfter, 1)
	}
	if retryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(retryAfter))
	}
	if e.Err.Code == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="statuswire"`) // RFC 6750, section 3
	}
	body := clienterr.JSON(e.Err, retryAfter)
	return append(body[:len(body)-len("}}")], e.Fields+"}}"...)
}

// Fail replies with an *Error or a *status.Error, and reports any other error as temporary.
func (r *Request) Fail(err error) {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		e = &Error{Err: clienterr.Public(err, "the request failed or timed out: retry")}
	}
	h := r.Writer.Header()
	if !r.Authenticated || e.Err.Code == http.StatusUnauthorized {
		CloseConnection(h) // do not keep unauthenticated connections open
	}
	_ = r.ReplyRaw(e.Err.Code, e.Encode(h))
}

// Fail is Request.Fail for a standard handler.
func Fail(w http.ResponseWriter, r *http.Request, err error) {
	Handler(func(*Request) error { return err }).ServeHTTP(w, r)
}
