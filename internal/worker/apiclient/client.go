// Package apiclient has a service's requests, retries and heartbeats, for both the public library
// (package broadcaster) and the shell commands (packages linepub, runexec and follow). Package
// adminrpc is its counterpart for the admin API.
//
//	Worker ─▶ Client ─▶ Retry ─▶ Transport: NATS or HTTP
//	merged deltas ─▶ Sender ─▶ Transport, in batches
package apiclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Transport sends each request once. The error for a refusal wraps a *status.Error, and Temporary
// recognizes the errors that a retry may fix. It is safe for concurrent use.
type Transport interface {
	// Publish returns when the status is stored.
	Publish(context.Context, *Prepared) (Ack, error)
	// Request returns the encoded reply. A get returns one page of the text; see runop.JoinPages.
	// began is as in Client.
	Request(ctx context.Context, c status.ConversationID, r status.RunRequest, began time.Time) ([]byte, error)
}

// LongPoll is how long a request waits for a change. It is below the read timeout that a proxy needs
// for SSE. It also limits the delay if a node is lost behind another NATS system, because the
// worker's own connection then stays up.
const LongPoll = 20 * time.Second

// Client sends the requests about one conversation. It retries them until their context ends.
type Client struct {
	Transport    Transport
	Conversation status.ConversationID
	Retries      Retries
	// Began is when the work began that the requests belong to. The server rejects them if it has
	// deleted their run or conversation since. If it is zero, each change counts from its first try.
	Began time.Time
}

// OnFailure returns a client that passes each request's first temporary failure to report.
func (c Client) OnFailure(report func(error)) Client {
	c.Retries.OnFailure = report
	return c
}

// Publish returns when the status is stored. Its id keeps a retry from storing it twice.
func (c Client) Publish(ctx context.Context, s *Prepared) (Ack, error) {
	return Retry(ctx, c.Retries, func(ctx context.Context) (Ack, error) { return c.Transport.Publish(ctx, s) })
}

// Do sends a request, and returns the run.
func (c Client) Do(ctx context.Context, request status.RunRequest) (status.Run, error) {
	if c.Began.IsZero() && request.Op != runop.Get {
		c.Began = time.Now()
	}
	return Retry(ctx, c.Retries, func(ctx context.Context) (status.Run, error) { return c.Try(ctx, request) })
}

// Try is like Do, but does not retry.
func (c Client) Try(ctx context.Context, request status.RunRequest) (run status.Run, err error) {
	reply, err := c.Transport.Request(ctx, c.Conversation, request, c.Began)
	if errors.Is(err, status.ErrBadRequest) && (request.InternalError != nil || rejectsSentBytes(err)) {
		reply, err = c.requestWithoutNewFields(ctx, request)
	}
	if err != nil {
		return run, err
	}
	if err := json.Unmarshal(reply, &run); err != nil {
		return status.Run{}, unreadableReply(err)
	}
	return run, nil
}

func rejectsSentBytes(err error) bool {
	return strings.Contains(err.Error(), `unknown field "sent_bytes"`)
}

// requestWithoutNewFields is for a server of release 0.9, which rejects internal_error and sent_bytes.
func (c Client) requestWithoutNewFields(ctx context.Context, request status.RunRequest) ([]byte, error) {
	internal := string(request.InternalError)
	request.InternalError = nil
	request.SentBytes = nil
	reply, err := c.Transport.Request(ctx, c.Conversation, request, c.Began)
	if err == nil && internal != "" {
		slog.Warn("the server has stored only the error for users: upgrade it",
			"conversation", c.Conversation, "run", request.Run, "error", internal)
	}
	return reply, err
}

func unreadableReply(cause error) error {
	return Transient(fmt.Errorf("cannot read the server's reply: %w", cause))
}

// GetState returns the request for a run without its text.
func GetState(run string) status.RunRequest {
	return status.RunRequest{Op: runop.Get, Run: run, Parts: new(false)}
}

// AwaitChange returns the run, without its text, once it has an event after rev or the long poll ends.
func (c Client) AwaitChange(ctx context.Context, run string, rev uint64) (status.Run, error) {
	request := GetState(run)
	request.Wait = LongPoll.String()
	request.Rev = &rev
	if c.Retries.TryTimeout > 0 {
		c.Retries.TryTimeout += LongPoll
	}
	return c.Do(ctx, request)
}
