//go:build scenario

package scenario

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const ssePage = "server-sent events"

var _ = pageKinds.add(ssePage, pageKind{run: runSSE, conversations: 1, wildcardOnly: true, fromStart: true})

// sseIdleTimeout is that of the manual's EventSource: the heartbeat's interval, and 15 s.
const sseIdleTimeout = 40 * time.Second

// sseClient reads one conversation's events and reconnects with the last event id, like an
// EventSource.
type sseClient struct {
	options pageOptions
	report  func(pageReport)
	lastID  string
}

func runSSE(ctx context.Context, _ *world, options pageOptions, report func(pageReport)) error {
	c := &sseClient{options: options, report: report, lastID: "0"}
	for {
		if err := c.connect(ctx); err != nil || !sleep(ctx, time.Second) {
			return err
		}
	}
}

// connect reads one connection until it ends. It returns only permanent errors.
func (c *sseClient) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idleTimer := time.AfterFunc(sseIdleTimeout, cancel)
	defer idleTimer.Stop()
	url := fmt.Sprintf("http://%s/v1/conversations/%s/events?heartbeat=true", c.options.Address, c.options.Watches[0].Conversation)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.options.Token)
	req.Header.Set("Last-Event-ID", c.lastID)
	res, err := oneRequestClient.Transport.RoundTrip(req)
	if err != nil {
		return nil // a network fault
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(res.Body) // the status suffices
		c.report(pageReport{Note: string(body)})
		if isPermanent(res.StatusCode) {
			return fmt.Errorf("HTTP %s", res.Status)
		}
		return nil
	}
	c.report(pageReport{Ready: true})
	fields := map[string]string{}
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		idleTimer.Reset(sseIdleTimeout)
		if name, value, isField := strings.Cut(lines.Text(), ":"); isField {
			fields[name] = strings.TrimPrefix(value, " ")
		} else if lines.Text() == "" {
			c.handleEvent(fields["id"], fields["event"], fields["data"])
			clear(fields)
		}
	}
	return nil
}

func (c *sseClient) handleEvent(id, event, data string) {
	switch event {
	case "status":
		c.lastID = id
		sequence, _, _ := strings.Cut(id, "-")
		c.report(reportOfStatus(sequence, []byte(data)))
	case "truncated":
		var gap struct {
			First uint64 `json:"first_seq"`
		}
		if err := json.Unmarshal([]byte(data), &gap); err != nil {
			c.report(pageReport{Ended: err.Error()})
			return
		}
		c.report(pageReport{Gap: true, First: gap.First})
	case "error":
		c.report(pageReport{Note: data})
	}
}

func isPermanent(code int) bool {
	return code >= http.StatusBadRequest && code < http.StatusInternalServerError && code != http.StatusTooManyRequests
}
