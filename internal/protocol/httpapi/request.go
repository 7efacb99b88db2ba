package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

// DefaultTimeout is the default of Request.Timeout.
const DefaultTimeout = 20 * time.Second

// Handler serves a request. Either it replies and returns nil, or it returns an error, which is
// sent as the reply.
type Handler func(*Request) error

// ServeHTTP implements http.Handler.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := &Request{
		Request:   r,
		Writer:    w,
		ArrivedAt: time.Now(),
		Timeout:   DefaultTimeout,
		control:   http.NewResponseController(w),
		bodyEnded: r.ContentLength == 0,
	}
	defer req.stopWatching()
	if err := h(req); err != nil {
		req.Fail(err)
	}
}

// Request is an HTTP request with its response. It belongs to the handler's goroutine.
type Request struct {
	*http.Request
	Writer http.ResponseWriter
	// ArrivedAt is when the handler was called, which is before it has waited for anything.
	ArrivedAt time.Time
	// Authenticated is set by the handler once it has accepted the client's token.
	Authenticated bool
	// Timeout is how long the client may take to send a body or to read a short reply.
	Timeout time.Duration

	control   *http.ResponseController
	bodyEnded bool

	readCtx     context.Context // set by CancelReadsWith
	unwatch     func()          // nil unless readCtx is being watched
	interrupted bool            // readCtx has put the read deadline in the past
}

// Conversation returns the path's {conversation}.
func (r *Request) Conversation() (status.ConversationID, error) {
	c, err := status.ParseConversationID(r.PathValue("conversation"))
	if err != nil {
		return "", status.ErrBadRequest.Withf("%v", err)
	}
	return c, nil
}

// ErrRepeatedAuthorization is the error of BearerToken. Its HTTP status depends on the route.
var ErrRepeatedAuthorization = errors.New("the Authorization header appears more than once")

// BearerToken returns the token in the Authorization header (RFC 6750). ok is false without a
// header of that scheme; another scheme may be meant for a proxy. Tokens are never read from the
// URL, which is written to too many logs. With an error, token is from the first header and must
// not be used to authenticate.
func BearerToken(r *http.Request) (token string, ok bool, err error) {
	if len(r.Header["Authorization"]) > 1 {
		err = ErrRepeatedAuthorization
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", false, err
	}
	return strings.Trim(token, " \t\ufeff"), true, err // $(cat FILE) keeps a byte order mark
}

// HeaderList returns the trimmed elements of a comma-separated header, from left to right.
// Multiple lines form one list (RFC 9110, section 5.3). Empty elements are ignored (section
// 5.6.1), because some proxies write "203.0.113.7,".
func HeaderList(h http.Header, name string) (elements []string) {
	for _, line := range h.Values(name) {
		for element := range strings.SplitSeq(line, ",") {
			if element = strings.Trim(element, " \t"); element != "" {
				elements = append(elements, element)
			}
		}
	}
	return elements
}
