package httpsource

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// requestIDPrefix starts the webhook id of every outgoing request. Requests and notifications
// have similar bodies, so the prefix is how a captured request is recognized when it is
// replayed as a notification.
const requestIDPrefix = "ask_"

// maxDrainBytes limits how much of an error response is read so that the connection can be
// reused.
const maxDrainBytes = 16 << 10

// statusError reports a response status other than 200.
type statusError struct{ code int }

// Error implements error.
func (e *statusError) Error() string {
	text := fmt.Sprintf("HTTP status %d, expected 200", e.code)
	switch {
	case e.code == http.StatusUnauthorized:
		text += ": check the backend's secret and clock"
	case e.code/100 == 3:
		text += ": redirects are not followed, so set url to the final address"
	}
	return text
}

// post sends a signed request and returns the response body.
func (s *Source) post(ctx context.Context, body []byte, secrets webhook.Secrets) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.opts.URL, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the url is invalid") // err would quote the URL
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "statuswire")
	// Mark the request as idempotent, so that net/http retries it if a reused connection turns
	// out to be closed. A nil value keeps the header from being sent.
	req.Header["Idempotency-Key"] = nil
	if err := secrets.Sign(req.Header, requestIDPrefix+rand.Text(), time.Now(), body); err != nil {
		return nil, err
	}
	resp, err := s.creds.Load().client.Do(req)
	if err != nil {
		return nil, httpclient.Cause(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes)
		return nil, &statusError{resp.StatusCode}
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, wire.MaxReplyBytes+1))
	if err != nil {
		return nil, fmt.Errorf("incomplete response: %w", err)
	}
	return data, nil
}
