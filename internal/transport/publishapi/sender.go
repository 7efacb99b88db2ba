package publishapi

import (
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Publisher is an authenticated key.
type Publisher struct {
	Key keyring.Key
	// Check returns an error unless the key is still valid.
	Check func(context.Context) error
	// Forbidden records in the audit log that the key lacks a permission.
	Forbidden func(reason string)
}

// sender is what all statuses of a request share.
type sender struct {
	Publisher
	api       *API
	ctx       context.Context // ends on shutdown, and over HTTP on revocation
	transport string          // as in failures.Kind
	header    []byte          // a header block that is added to every status
	hasAge    bool
	epoch     string
	arrivedAt time.Time
}

func (a *API) httpSender(ctx context.Context, r *httpapi.Request, id bearer.Identity) *sender {
	s := &sender{api: a, ctx: ctx, transport: failures.HTTP, arrivedAt: r.ArrivedAt, Publisher: Publisher{
		Key:       id.Key,
		Check:     func(ctx context.Context) error { return a.auth.Check(ctx, id) },
		Forbidden: func(reason string) { a.auth.Forbid(r.Request, id, reason) },
	}}
	var header natsproto.Header
	if parent := r.Header.Get("Traceparent"); parent != "" {
		header = natsproto.AppendField(header, "traceparent", parent)
		if state := r.Header.Values("Tracestate"); len(state) > 0 {
			header = natsproto.AppendField(header, "tracestate", strings.Join(state, ","))
		}
	}
	s.setHeader(header, r.Header.Get(status.HeaderAge))
	return s
}

// setHeader sets what is added to every status. Both arguments may be empty.
func (s *sender) setHeader(header natsproto.Header, age string) {
	s.hasAge = age != ""
	if s.hasAge {
		header = natsproto.AppendField(header, status.HeaderAge, age)
	}
	if len(header) > 0 {
		s.header = header.AppendBlock(nil)
	}
}

// readEpoch precedes storing. A sequence paired with an outdated epoch is rejected later, which loses
// nothing.
func (s *sender) readEpoch() *status.Error {
	var err error
	if s.epoch, err = s.api.history.Epoch(s.ctx); err != nil {
		return asStatusError(err)
	}
	return nil
}

func (s *sender) forbid(target string) *status.Error {
	reason := "the key may not publish to " + target
	s.Forbidden(reason)
	return status.ErrNotGranted.Withf("%s", reason)
}

// AuthorizeSender checks that the key is still valid.
func (s *sender) AuthorizeSender() *status.Error {
	var stale *status.Error
	if await := s.api.opts.AwaitKeys; await != nil {
		stale = await(s.ctx)
	}
	if stale != nil && s.ctx.Err() == nil { // a known revocation takes precedence
		return stale
	}
	if err := s.Check(s.ctx); err != nil {
		return asStatusError(err)
	}
	return stale
}
