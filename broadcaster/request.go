package broadcaster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

func (p *Publisher) retries() apiclient.Retries {
	return apiclient.Retries{FirstWait: p.opts.RetryWait, MaxWait: maxRetryWait, TryTimeout: p.opts.AttemptTimeout}
}

// noWork is the beginning for a request that belongs to no Run or Job.
var noWork time.Time

// client returns the client for work that began at a time.
func (p *Publisher) client(c status.ConversationID, began time.Time) apiclient.Client {
	return apiclient.Client{Transport: p.transport, Conversation: c, Retries: p.retries(), Began: began}
}

func checkConversation(c status.ConversationID) error {
	if _, err := status.ParseConversationID(string(c)); err != nil {
		return status.ErrBadSubject.Withf("%v", err)
	}
	return nil
}

// checkUser comes before encoding, which would replace invalid UTF-8.
func checkUser(user status.UserID) error {
	if _, err := status.ParseUserID(string(user)); err != nil {
		return status.ErrBadRequest.Withf("%v", err)
	}
	return nil
}

// within calls send with a time limit. Without any reply, the error is the context's.
func within[T any](ctx context.Context, limit time.Duration, send func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	value, err := send(ctx)
	if errors.Is(err, apiclient.ErrNoReply) {
		err = ctx.Err()
	}
	return value, err
}

// runError adds the run and the operation to an error, which may be nil.
func runError(run, op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("run %q: %s: %w", run, op, err)
}

// runRequest sends a request about a run, and retries it as Publish does.
func (p *Publisher) runRequest(ctx context.Context, c status.ConversationID, began time.Time, request status.RunRequest) (status.Run, error) {
	if err := checkRequest(request); err != nil {
		return status.Run{}, err
	}
	state, err := within(ctx, p.opts.Timeout, func(ctx context.Context) (status.Run, error) {
		return p.client(c, began).Do(ctx, request)
	})
	return state, runError(request.Run, request.Op, err)
}

func checkRequest(request status.RunRequest) error {
	shorten.Request(&request)
	body, err := strictjson.Encode(request)
	if err != nil {
		return status.ErrNotJSON.Withf("run %q: %s: %v", request.Run, request.Op, err)
	}
	if len(body) > status.MaxMessageBytes {
		return status.ErrTooLarge.Withf("run %q: %s: request has %d bytes, at most %d are allowed", request.Run, request.Op, len(body), status.MaxMessageBytes)
	}
	return nil
}

// GetRun returns a run with its whole text, questions and answers. The error is
// status.ErrRunNotFound if there is none.
func (p *Publisher) GetRun(ctx context.Context, c status.ConversationID, id string) (state status.Run, err error) {
	return p.getRun(ctx, c, noWork, id)
}

func (p *Publisher) getRun(ctx context.Context, c status.ConversationID, began time.Time, id string) (state status.Run, err error) {
	if err := checkConversation(c); err != nil {
		return state, err
	}
	page := func(cursor string) ([]byte, error) {
		try := func(ctx context.Context) ([]byte, error) {
			return p.transport.Request(ctx, c, status.RunRequest{Op: runop.Get, Run: id, Cursor: cursor}, began)
		}
		if cursor != "" { // after a failure, the loop below starts again from the first page
			return within(ctx, p.opts.AttemptTimeout, try)
		}
		return within(ctx, p.opts.Timeout, func(ctx context.Context) ([]byte, error) {
			return apiclient.Retry(ctx, p.retries(), try)
		})
	}
	for retries := 2; ; retries-- {
		reply, err := page("")
		if err != nil {
			return state, runError(id, runop.Get, err)
		}
		if reply, err = runop.JoinPages(reply, page); err == nil {
			err = json.Unmarshal(reply, &state)
		}
		if retries == 0 || !apiclient.Temporary(err) {
			return state, runError(id, runop.Get, err)
		}
	}
}
