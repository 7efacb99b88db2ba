package bench

import (
	"context"
	"slices"
)

// server is a running server and the publisher connected to it.
type server interface {
	process() *process
	// socketSpec describes how to open the sockets of row on this server.
	socketSpec(row Row) (socketSpec, error)
	// publish sends a status to the subject for its number, without waiting for a reply.
	publish(number int, payload []byte) error
	// flush waits until the server has accepted all published statuses.
	flush(ctx context.Context) error
}

// batcher is a server whose publisher sends statuses in batches.
type batcher interface {
	// beforeWait is called before the publisher waits for the next status to be due.
	beforeWait(ctx context.Context) error
}

// startServer starts the named server, with conversations for opts.Row. It runs until e is stopped.
func (e *env) startServer(ctx context.Context, name string, opts Options) (server, error) {
	switch name {
	case Floor:
		return e.startBaseline(opts)
	case RawNATS:
		return e.startNATS(opts)
	case JetStream:
		return e.startJetStream(ctx, opts)
	case Centrifugo, CentrifugoRedis:
		return e.startCentrifugo(name, opts)
	case HTTP, NDJSON, httpBatches:
		return e.startHTTPPublisher(ctx, name, name, opts)
	case externalNATS:
		return e.startBehindExternalNATS(ctx, opts)
	case Before: // it gets the same requests as the server that it is compared with
		if i := slices.IndexFunc(opts.Servers, func(s string) bool { return s == HTTP || s == NDJSON || s == httpBatches }); i >= 0 {
			return e.startHTTPPublisher(ctx, name, opts.Servers[i], opts)
		}
	}
	return e.startStatuswire(ctx, name, opts)
}
