package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// startBehindExternalNATS starts a plain nats-server and a Statuswire that takes its statuses from
// there. The publisher uses the plain server, whose CPU time is not counted.
func (e *env) startBehindExternalNATS(ctx context.Context, opts Options) (server, error) {
	_, _, url, err := e.startServerProcess(opts.Self, RawNATS)
	if err != nil {
		return nil, err
	}
	s := e.newStatuswire(externalNATS, opts.binary(externalNATS), opts.Row.Subjects)
	if err := s.startForLoad(ctx, fmt.Sprintf("external_nats { urls: [%q] }\n", url)); err != nil {
		return nil, err
	}
	if err := s.importConversations(ctx, privateConversations(opts.Row.Subjects, 1)); err != nil {
		return nil, err
	}
	s.nc.Close()
	if s.nc, err = nats.Connect(url); err != nil {
		return nil, err
	}
	for subscribed := false; !subscribed; {
		_, err := s.nc.Request(subjectOf(0), nil, time.Second)
		subscribed = err == nil
		if !pause.For(ctx.Done(), 10*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	s.asyncPublisher, err = newAsyncPublisher(s.nc, maxUnacknowledged)
	return s, err
}
