package adminhttp

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/platform/httpbody"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// call is one HTTP request in progress.
type call struct {
	api *API
	w   http.ResponseWriter
	r   *http.Request

	identity   bearer.Identity
	operation  string
	path       map[string]string // the values of the route's wildcards
	query      map[string]string
	bodyRead   bool // to its end
	retryAfter int  // seconds, for an error
}

func (c *call) key() string { return string(c.identity.Key.Name) }

// httpError is a bad_request error with a more specific HTTP status.
func httpError(code int, format string, args ...any) *status.Error {
	e := *status.ErrBadRequest.Withf(format, args...)
	e.Code = code
	return &e
}

func tooLarge(limit int64) error {
	return httpError(http.StatusRequestEntityTooLarge, "the request is too large: send at most %d bytes", limit)
}

func (c *call) parseQuery(known []string) error {
	values, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return status.ErrBadRequest.Withf("the URL query is malformed: percent-encode any %% or ; in it")
	}
	c.query = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch v := values[name]; {
		case len(known) == 0:
			return status.ErrBadRequest.Withf("unknown parameter %s: this route takes none", status.Quote(name))
		case !slices.Contains(known, name):
			return status.ErrBadRequest.Withf("unknown parameter %s: use %s", status.Quote(name), strings.Join(known, ", "))
		case len(v) > 1:
			return status.ErrBadRequest.Withf("parameter %s appears more than once", name)
		case !utf8.ValidString(v[0]):
			return status.ErrBadRequest.Withf("parameter %s is not percent-encoded UTF-8", name)
		case v[0] != "":
			c.query[name] = v[0]
		}
	}
	return nil
}

// number returns a query parameter from 1 to most, or fallback if it is absent.
func (c *call) number(name string, fallback, most int) (int, error) {
	text, ok := c.query[name]
	if !ok {
		return fallback, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, status.ErrBadRequest.Withf("parameter %s is %s: use 1 to %d", name, status.Quote(text), most)
	}
	return n, nil
}

// timestamp returns a query parameter, or the zero time if it is absent.
func (c *call) timestamp(name string) (time.Time, error) {
	text, ok := c.query[name]
	if !ok {
		return time.Time{}, nil
	}
	t, err := status.ParseTime(strings.Replace(text, " ", "+", 1)) // an offset's + that was not escaped
	if err != nil {
		if t, err = status.ParseTime(text); err != nil {
			return t, status.ErrBadRequest.Withf("parameter %s: %v", name, err)
		}
	}
	// nats-server converts it to nanoseconds, which overflow in 1678 and 2262.
	if t.Unix() < 1 {
		return time.Unix(1, 0).UTC(), nil
	}
	if t.Year() > 2200 {
		return time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC), nil
	}
	return t, nil
}

// body reads a whole request body of at most limit bytes.
func (c *call) body(limit int64) ([]byte, error) {
	if err := c.checkEncoding(); err != nil {
		return nil, err
	}
	if c.r.ContentLength > limit {
		return nil, tooLarge(limit)
	}
	if c.r.ContentLength == 0 {
		return nil, nil
	}
	c.extendRead()
	data, err := io.ReadAll(io.LimitReader(c.r.Body, limit+1))
	switch {
	case err != nil:
		return nil, c.readError(err)
	case int64(len(data)) > limit:
		return nil, tooLarge(limit)
	}
	c.bodyRead = true
	return data, c.stillValid()
}

func (c *call) checkEncoding() error {
	if encoding := c.r.Header.Get("Content-Encoding"); encoding != "" && !strings.EqualFold(encoding, "identity") {
		return httpError(http.StatusUnsupportedMediaType, "Content-Encoding %s is not supported: send the body uncompressed", status.Quote(encoding))
	}
	return nil
}

// stillValid fails if the key was revoked while its client was sending.
func (c *call) stillValid() error { return c.api.deps.Auth.Check(c.r.Context(), c.identity) }

func (c *call) readError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return httpError(http.StatusRequestTimeout, "the body did not arrive within %v", c.api.opts.ClientTimeout)
	}
	return status.ErrBadRequest.Withf("the body is incomplete")
}

// extendRead and extendWrite replace the listener's timeouts, which count from the start of the
// request. They fail only on a closed connection, which the next read or write reports.
func (c *call) extendRead() {
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(c.api.opts.ClientTimeout))
}

func (c *call) extendWrite() {
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(c.api.opts.ClientTimeout))
}

// reply sends v as JSON.
func (c *call) reply(code int, v any) error {
	body, err := json.Marshal(v)
	if err == nil {
		c.write(code, body)
	}
	return err
}

func (c *call) write(code int, body []byte) {
	h := c.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)+1))
	if c.r.ContentLength != 0 && !c.bodyRead {
		h.Set("Connection", "close") // or net/http waits for the rest of the body first
		_ = http.NewResponseController(c.w).EnableFullDuplex()
		defer c.discard()
	}
	c.extendWrite()
	c.w.WriteHeader(code)
	_, _ = c.w.Write(append(body, '\n')) // fails if the client has gone
}

// discard reads the rest of the body, so that the client gets to read the reply.
func (c *call) discard() {
	pause, total, rest := c.api.opts.ClientTimeout/20, c.api.opts.ClientTimeout/4, io.Reader(c.r.Body)
	if c.key() == "" { // unauthenticated
		total, rest = pause, io.LimitReader(rest, maxImportBytes)
	}
	httpbody.Discard(c.w, rest, pause, total)
}

// refuse sends an error. Any but a *status.Error is logged, and reported as temporary.
func (c *call) refuse(err error) {
	var e *status.Error
	if !errors.As(err, &e) {
		e = status.ErrUnavailable.Withf("the request failed or timed out: try again, but check first whether a change was applied")
		if c.r.Context().Err() == nil {
			c.api.opts.Logger.Warn("admin API: request failed", "operation", c.operation, "error", err)
		}
	}
	switch e.Code {
	case http.StatusUnauthorized:
		c.w.Header().Set("WWW-Authenticate", `Bearer realm="statuswire"`)
		c.w.Header().Set("Connection", "close") // an unauthenticated client keeps no connection
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		c.retryAfter = max(1, c.retryAfter)
		c.w.Header().Set("Retry-After", strconv.Itoa(c.retryAfter))
	}
	c.write(e.Code, clienterr.JSON(e, c.retryAfter))
}
