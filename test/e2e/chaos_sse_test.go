package e2e

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// sseClient reads one conversation's events and reconnects with the last event id, like an
// EventSource.
type sseClient struct {
	name         string
	url          string // of the SSE endpoint
	token        string
	conversation string
	idleTimeout  time.Duration // reconnect after this long without data
	log          *chaosLog
	subjects     []string
	expectGaps   bool // retention may drop statuses

	lastID string
}

// sseRetry is the delay before reconnecting.
const sseRetry = 200 * time.Millisecond

// run reads events and reconnects until ctx is done.
func (c *sseClient) run(ctx context.Context) {
	c.lastID = "0" // start at the beginning, in case the first connection is cut before any event
	for first := true; ; first = false {
		if !first {
			c.report(clientReport{Reconnected: true})
		}
		c.connect(ctx)
		pause := time.NewTimer(sseRetry)
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return
		}
	}
}

// connect opens one connection and reads it until it ends.
func (c *sseClient) connect(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idleTimer := time.AfterFunc(c.idleTimeout, cancel)
	defer idleTimer.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, nil)
	if err != nil {
		c.reportError("%v", err)
		return
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Last-Event-ID", c.lastID)
	transport := &http.Transport{DisableKeepAlives: true}
	defer transport.CloseIdleConnections()
	res, err := transport.RoundTrip(req)
	if err != nil {
		return // injected network fault
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		if res.StatusCode < http.StatusInternalServerError {
			c.reportError("HTTP %s", res.Status)
		}
		return
	}
	c.report(clientReport{Ready: true})
	var id, event, data string
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		idleTimer.Reset(c.idleTimeout)
		field, value, _ := strings.Cut(lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "id":
			id = value
		case "event":
			event = value
		case "data":
			data = value
		case "": // the end of an event, or a comment
			if lines.Text() == "" && data != "" {
				c.handleEvent(id, event, data)
				id, event, data = "", "", ""
			}
		}
	}
}

func (c *sseClient) handleEvent(id, event, data string) {
	switch event {
	case "status":
		var s struct {
			Category string `json:"category"`
			Metadata struct{ N uint64 }
		}
		number, _, _ := strings.Cut(id, "-")
		seq, err := strconv.ParseUint(number, 10, 64)
		if err := cmp.Or(err, json.Unmarshal([]byte(data), &s)); err != nil {
			c.reportError("event %q %s: %v", id, data, err)
			return
		}
		c.lastID = id
		c.report(clientReport{Subject: "status." + c.conversation + "." + s.Category, N: s.Metadata.N, Seq: seq})
	case "truncated":
		var gap struct {
			First uint64 `json:"first_seq"`
		}
		if err := json.Unmarshal([]byte(data), &gap); err != nil || !c.expectGaps {
			c.reportError("truncated: %s", data)
			return
		}
		for _, subject := range c.subjects {
			c.report(clientReport{Subject: subject, First: gap.First})
		}
	case "error":
		var refusal struct{ Error struct{ Code int } }
		if err := json.Unmarshal([]byte(data), &refusal); err != nil || refusal.Error.Code < http.StatusInternalServerError {
			c.reportError("error: %s", data)
		}
	}
}

func (c *sseClient) reportError(format string, args ...any) {
	c.report(clientReport{Violation: fmt.Sprintf(format, args...)})
}

func (c *sseClient) report(s clientReport) {
	s.Client = c.name
	c.log.add(s) // cannot fail: the log knows this client
}
