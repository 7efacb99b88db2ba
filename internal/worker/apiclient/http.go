package apiclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/status"
)

const (
	// requestTimeout exceeds LongPoll and the time that the server allows for a body.
	requestTimeout = 30 * time.Second
	maxReplyBytes  = 16 << 20
	maxErrorBytes  = 64 << 10
)

// HTTP is the Transport over the public HTTP API.
type HTTP struct {
	locate  func() (Server, error)
	reached atomic.Bool // a request has succeeded

	mu     sync.Mutex // guards server and client
	server Server
	client *http.Client
}

// NewHTTP returns a transport that calls locate before each request, because a local server may
// restart on another port or rotate its token.
func NewHTTP(locate func() (Server, error)) *HTTP { return &HTTP{locate: locate} }

func (h *HTTP) current() (Server, *http.Client, error) {
	server, err := h.locate()
	if err != nil {
		return server, nil, Transient(locateError{err})
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.client == nil || server != h.server {
		h.server = server
		h.client = server.newHTTPClient()
	}
	return server, h.client, nil
}

// Open sends a request to a path below the conversation. The caller closes the reply's body.
func (h *HTTP) Open(ctx context.Context, method string, c status.ConversationID, path string, header http.Header, body []byte) (io.ReadCloser, error) {
	return h.open(ctx, method, conversationPath(c)+path, header, body)
}

func conversationPath(c status.ConversationID) string { return "/v1/conversations/" + string(c) }

func (h *HTTP) open(ctx context.Context, method, path string, header http.Header, body []byte) (io.ReadCloser, error) {
	server, client, err := h.current()
	if err != nil {
		return nil, err
	}
	if path == batchPath { // a proxy may not know this route, and single requests still work
		server.RetryProxyPages = false
	}
	request, err := http.NewRequestWithContext(ctx, method, server.URL+path, bytes.NewReader(body))
	if err != nil {
		return nil, Permanent(httpclient.Cause(err))
	}
	maps.Copy(request.Header, header)
	request.Header.Set("Authorization", "Bearer "+server.Token)
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, connectionError(server, httpclient.Cause(err))
	}
	if response.StatusCode/100 == 2 && !strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") {
		h.reached.Store(true)
		return response.Body, nil
	}
	defer response.Body.Close()
	return nil, h.responseError(server, response)
}

// ErrStopped is the error of a client's transport whose server has stopped and cannot return.
var ErrStopped = errors.New("it has stopped")

func connectionError(server Server, cause error) error {
	err := fmt.Errorf("cannot reach the server at %s: %w", httpclient.Host(server.URL), cause)
	switch {
	case errors.As(cause, new(*tls.CertificateVerificationError)):
		return Permanent(fmt.Errorf("%w: check the host name, or name the certificate's issuer with %s", err, cmp.Or(server.CASetting, "--ca-file")))
	case errors.Is(cause, http.ErrSchemeMismatch), errors.Is(cause, ErrStopped):
		return Permanent(err)
	}
	return &classifiedError{error: err, temporary: true}
}

func (h *HTTP) responseError(server Server, response *http.Response) error {
	code := response.StatusCode
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16) // otherwise the backoff applies
	failure := &classifiedError{
		error:      fmt.Errorf("unexpected reply from %s with HTTP status %d: check the URL and any proxy", httpclient.Host(server.URL), code),
		temporary:  code >= 500 || code == http.StatusRequestTimeout || code == http.StatusTooManyRequests,
		retryAfter: min(time.Duration(seconds)*time.Second, time.Minute),
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
	if err != nil {
		return connectionError(server, err)
	}
	if refusal := errorIn(body); refusal != nil && refusal.ErrCode != 0 {
		description := refusal.Description
		if len(server.Token) >= minSecretBytes {
			description = strings.ReplaceAll(description, server.Token, redact.Hidden)
		}
		refusal.Description = termtext.Line(description)
		failure.error = refusal.asError()
		failure.temporary = failure.temporary || refusal.Retryable()
	} else if server.RetryProxyPages && h.reached.Load() && (code == http.StatusOK || code == http.StatusNotFound) {
		failure.temporary = true
	}
	return failure
}

// minSecretBytes keeps a placeholder such as "token" from being hidden in every message.
const minSecretBytes = 12

// Call is like Open, but returns the reply's body.
func (h *HTTP) Call(ctx context.Context, method string, c status.ConversationID, path string, header http.Header, body []byte) ([]byte, error) {
	return h.call(ctx, method, conversationPath(c)+path, header, body)
}

func (h *HTTP) call(ctx context.Context, method, path string, header http.Header, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := h.open(ctx, method, path, header, body)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	data, err := io.ReadAll(io.LimitReader(response, maxReplyBytes))
	if err != nil {
		return nil, unreadableReply(err)
	}
	return data, nil
}
