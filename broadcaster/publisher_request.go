package broadcaster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// runRequest sends a request about a run, and retries it as Publish does. wait is the duration of
// its long poll.
func (p *Publisher) runRequest(ctx context.Context, subject string, request status.RunRequest, wait time.Duration) (state status.Run, err error) {
	reply, err := p.rawRunRequest(ctx, subject, request, wait)
	if err == nil {
		err = json.Unmarshal(reply, &state)
	}
	return state, err
}

// rawRunRequest is like runRequest, but does not decode the reply.
func (p *Publisher) rawRunRequest(ctx context.Context, subject string, request status.RunRequest, wait time.Duration) ([]byte, error) {
	shorten.Request(&request)
	body, err := strictjson.Encode(request)
	if err != nil {
		return nil, status.ErrNotJSON.Withf("run %q: %s: %v", request.Run, request.Op, err)
	}
	if len(body) > status.MaxMessageBytes {
		return nil, status.ErrTooLarge.Withf("run %q: %s: request has %d bytes, at most %d are allowed", request.Run, request.Op, len(body), status.MaxMessageBytes)
	}
	ctx, cancel := context.WithTimeout(ctx, p.opts.Timeout+wait)
	defer cancel()
	attempt := func(ctx context.Context) ([]byte, error) {
		m, err := p.nc.RequestWithContext(ctx, subject, body)
		if err != nil {
			return nil, err
		}
		if refusal := status.ErrorOf(m.Data); refusal != nil {
			return nil, refusal
		}
		return m.Data, nil
	}
	var reply []byte
	if request.Cursor == "" {
		reply, err = retry(ctx, p.opts.AttemptTimeout+wait, p.backoff(), attempt)
	} else { // the caller starts again from the first page
		once, cancel := context.WithTimeout(ctx, p.opts.AttemptTimeout+wait)
		defer cancel()
		reply, err = attempt(once)
	}
	if err != nil {
		return nil, fmt.Errorf("run %q: %s: %w", request.Run, request.Op, err)
	}
	return reply, nil
}
