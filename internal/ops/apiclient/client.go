// Package apiclient calls the public HTTP API for one conversation. Packages linepub, runexec and
// follow build the shell commands on it; package adminrpc is its counterpart for the admin API.
package apiclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	// requestTimeout exceeds longPoll and the time that the server allows for a body.
	requestTimeout = 30 * time.Second
	maxReplyBytes  = 16 << 20
	maxErrorBytes  = 64 << 10
)

// Client sends each request once; see Retry. It is safe for concurrent use.
type Client struct {
	Conversation status.ConversationID

	locate func() (Server, error)

	mu     sync.Mutex // guards server and http
	server Server
	http   *http.Client
}

// New returns a client that calls locate before each request, because a local server may
// restart on another port or rotate its token.
func New(conversation status.ConversationID, locate func() (Server, error)) *Client {
	return &Client{Conversation: conversation, locate: locate}
}

func (c *Client) current() (Server, *http.Client, error) {
	server, err := c.locate()
	if err != nil {
		return server, nil, locateError{err}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.http == nil || server != c.server {
		c.server, c.http = server, server.newHTTPClient()
	}
	return server, c.http, nil
}

// Open sends a request to a path below the conversation. The caller closes the reply's body.
// The error for a refusal wraps a *status.Error.
func (c *Client) Open(ctx context.Context, method, path string, header http.Header, body []byte) (io.ReadCloser, error) {
	server, client, err := c.current()
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, server.URL+"/v1/conversations/"+string(c.Conversation)+path, bytes.NewReader(body))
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
		return response.Body, nil
	}
	defer response.Body.Close()
	return nil, responseError(server, response)
}

func connectionError(server Server, cause error) error {
	err := fmt.Errorf("cannot reach the server at %s: %w", httpclient.Host(server.URL), cause)
	switch {
	case errors.As(cause, new(*tls.CertificateVerificationError)):
		return Permanent(fmt.Errorf("%w: check the host name, or name the certificate's issuer with --ca-file", err))
	case errors.Is(cause, http.ErrSchemeMismatch):
		return Permanent(err)
	}
	return err
}

func responseError(server Server, response *http.Response) error {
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
	if refusal := status.ErrorOf(body); refusal != nil && refusal.ErrCode != 0 {
		description := refusal.Description
		if len(server.Token) >= minSecretBytes {
			description = strings.ReplaceAll(description, server.Token, redact.Hidden)
		}
		failure.error = refusal.Withf("%s", termtext.Line(description))
		failure.temporary = failure.temporary || refusal.Retryable()
	}
	return failure
}

// minSecretBytes keeps a placeholder such as "token" from being hidden in every message.
const minSecretBytes = 12

// call sends body, unless it is nil, as JSON and decodes the reply.
func (c *Client) call(ctx context.Context, method, path string, header http.Header, body, reply any) (err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = strictjson.Encode(body); err != nil {
			return Permanent(err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := c.Open(ctx, method, path, header, encoded)
	if err != nil {
		return err
	}
	defer response.Close()
	data, err := io.ReadAll(io.LimitReader(response, maxReplyBytes))
	if err == nil {
		err = json.Unmarshal(data, reply)
	}
	if err != nil {
		return fmt.Errorf("cannot read the server's reply: %w", err)
	}
	return nil
}
