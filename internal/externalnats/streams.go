package externalnats

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/externalnats/externalstream"
	"github.com/statuswire/statuswire/status"
)

// localRequestTimeout exceeds the time in which this server executes or rejects a run request.
const localRequestTimeout = 30 * time.Second

// readStream reads external_nats.stream until ctx ends.
func (l *Link) readStream(ctx context.Context, nc *nats.Conn, term Term) {
	l.stream.Run(ctx, externalstream.Link{
		Conn:       nc,
		HoldsLease: term.Valid,
		Request:    l.requestLocally,
		OnState:    l.state.setStreamError,
		OnDelayed:  func(err error) { l.state.failed(fmt.Errorf("messages wait in the stream: %w", err)) },
	})
}

func (l *Link) requestLocally(ctx context.Context, c status.ConversationID, body []byte) []byte {
	replies := make(chan []byte, 1)
	inbox := l.replies.expect(func(reply []byte) { replies <- bytes.Clone(reply) })
	if err := l.deps.Local.PublishRequest(status.Subject(c, status.RunRequests), inbox, body); err != nil {
		return l.refusalOf(err, len(body)).Response()
	}
	select {
	case reply := <-replies:
		return reply
	case <-time.After(localRequestTimeout):
	case <-ctx.Done():
	}
	return errNotForwarded.Response()
}

// StreamLagOf returns for how long a conversation's messages may have waited in the stream, on the node
// that reads it.
func (l *Link) StreamLagOf(c status.ConversationID) time.Duration {
	if l.stream == nil {
		return 0
	}
	return l.stream.LagOf(c)
}

// warnOfOtherStreams names the streams whose acknowledgements publishers could take for Statuswire's.
// The user need not have the permissions, so it asks on a connection whose errors are ignored.
func (l *Link) warnOfOtherStreams(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	nc, err := l.dial(nats.NoReconnect(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { cancel() }))
	if err != nil {
		return
	}
	defer nc.Close()
	js, err := externalstream.JetStream(nc, l.opts.JetStreamDomain)
	if err != nil {
		return
	}
	for name := range js.StreamNames(ctx, jetstream.WithStreamListSubject(l.prefix.Subjects())).Name() {
		if name == l.opts.Stream && l.opts.streamOptions().Prefix == l.prefix {
			continue
		}
		l.deps.Logger.Warn("a stream of the external NATS also receives Statuswire's subjects, and may acknowledge what Statuswire rejects or misses",
			"stream", name, "subjects", l.prefix.Subjects(),
			"hint", "set external_nats.subject_prefix to other subjects, or read the stream with external_nats.stream")
	}
}
