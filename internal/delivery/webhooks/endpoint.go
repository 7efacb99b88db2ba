package webhooks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// maxDrainBytes limits how much of a response is read so that its connection can be reused.
const maxDrainBytes = 16 << 10

// endpoint sends signed requests to one receiver.
type endpoint struct {
	receiver Receiver
	log      *slog.Logger
	files    *safefile.Watcher // nil if the receiver has no files
	creds    atomic.Pointer[credentials]
}

type credentials struct {
	secrets webhook.Secrets
	client  *http.Client
}

func newEndpoint(r Receiver, log *slog.Logger) (*endpoint, error) {
	e := &endpoint{receiver: r, log: log}
	if paths := slices.DeleteFunc([]string{r.SecretFile, r.CAFile}, func(path string) bool { return path == "" }); len(paths) > 0 {
		e.files = safefile.NewWatcher(paths...)
	}
	creds, err := r.readCredentials()
	e.creds.Store(creds)
	return e, err
}

func (r Receiver) readCredentials() (_ *credentials, err error) {
	secrets := r.Secrets
	if r.SecretFile != "" {
		if secrets, err = webhook.ReadSecrets(r.SecretFile); err != nil {
			return nil, fmt.Errorf("secret_file: %w", err)
		}
	}
	roots, err := httpclient.ReadCA(r.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	return &credentials{secrets, httpclient.NewClient(roots, maxRequests)}, nil
}

// reload applies the files if they have changed. Calls must not overlap.
func (e *endpoint) reload() {
	if e.files == nil {
		return
	}
	var creds *credentials
	found, err := e.files.Poll(func() (err error) {
		creds, err = e.receiver.readCredentials()
		return err
	})
	switch {
	case found == safefile.Unchanged:
	case found == safefile.Missing:
		e.log.Error("the secret or CA file of a webhook receiver is missing; keeping its last contents until restart")
	case err != nil:
		e.log.Error("the changed secret or CA file of a webhook receiver is invalid; keeping its last contents", "error", err)
	default:
		e.creds.Swap(creds).client.CloseIdleConnections()
		e.log.Info("reloaded the secret and CA files of a webhook receiver", "secrets", len(creds.secrets))
	}
}

func (e *endpoint) close() { e.creds.Load().client.CloseIdleConnections() }

// post returns nil if the receiver replies with a 2xx status, and a *rejection for any other.
func (e *endpoint) post(ctx context.Context, id string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.receiver.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("the url is invalid") // err would quote the URL
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "statuswire")
	// With this key, net/http repeats a request whose reused connection turns out to be closed.
	// The nil value keeps the header from being sent.
	req.Header["Idempotency-Key"] = nil
	creds := e.creds.Load()
	if err := creds.secrets.Sign(req.Header, id, time.Now(), body); err != nil {
		return err
	}
	resp, err := creds.client.Do(req)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("no reply in time: reply first, and do the work afterwards")
	} else if err != nil {
		return httpclient.Cause(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes) // only the status counts
	if resp.StatusCode/100 == 2 {
		return nil
	}
	return &rejection{resp.StatusCode, parseRetryAfter(resp.Header.Get("Retry-After"), time.Now())}
}

// rejection is a reply with a status other than 2xx.
type rejection struct {
	code       int
	retryAfter time.Duration
}

// Error implements error.
func (r *rejection) Error() string {
	text := fmt.Sprintf("HTTP status %d", r.code)
	switch {
	case r.code == http.StatusUnauthorized:
		text += ": check the receiver's secret and clock"
	case r.code/100 == 3:
		text += ": redirects are not followed, so set url to the final address"
	}
	return text
}

// unavailable reports whether the status is about the receiver, and not about the event.
func (r *rejection) unavailable() bool {
	return slices.Contains([]int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}, r.code)
}

// parseRetryAfter returns the delay in a Retry-After header, at most maxRetryAfter, or 0 if it
// has none.
func parseRetryAfter(value string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 64); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	return min(max(at.Sub(now), 0), maxRetryAfter)
}
