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

// questionID is how the ids of questions begin. One that comes back as a change, from
// whoever has seen it, is known by that: the bodies are alike.
const requestIDPrefix = "ask_"

// maxDiscarded is how much of an answer that is none is read, for the connection to serve
// the next question.
const maxDrainBytes = 16 << 10

// statusError says that an answer had another status than 200.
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

// post sends a signed question and returns the body of the answer.
func (s *Source) post(ctx context.Context, body []byte, secrets webhook.Secrets) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.opts.URL, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the url is invalid") // err quotes it
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "statuswire")
	// A question may come twice. Go sends it again when a connection that was kept proves
	// to be closed; without a value the header itself is not sent.
	req.Header["Idempotency-Key"] = nil
	secrets.Sign(req.Header, requestIDPrefix+rand.Text(), time.Now(), body)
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
