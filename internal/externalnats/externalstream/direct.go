package externalstream

import (
	"context"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Services can also reach Statuswire directly, through its subscription. This file keeps a message from
// taking both ways, and a request from overtaking the stream.

// Takes reports whether a message that the subscription has received will be read from the stream.
func (r *Reader) Takes(m *nats.Msg, category status.Category) bool {
	if m.Header.Get(natslink.HeaderDirect) != "" {
		return false
	}
	if category == status.RunRequests && isRead(m.Data) {
		return false
	}
	if m.Header.Get(jetstream.StreamHeader) == r.opts.Stream { // it is republished
		_, _, outside := r.opts.Prefix.Split(m.Header.Get(jetstream.SubjectHeader))
		return outside == nil
	}
	if r.opts.Prefix != r.opts.DirectPrefix {
		return false
	}
	info := r.info.Load()
	return info == nil || copiesStreams(info.Config) || listensTo(info.Config, m.Subject)
}

func copiesStreams(config jetstream.StreamConfig) bool {
	return config.Mirror != nil || len(config.Sources) > 0
}

func listensTo(config jetstream.StreamConfig, subject string) bool {
	return slices.ContainsFunc(config.Subjects, func(own string) bool { return server.SubjectsCollide(own, subject) })
}

func mayHold(config jetstream.StreamConfig, subjects string) bool {
	return copiesStreams(config) || config.SubjectTransform != nil || listensTo(config, subjects)
}

// AwaitEarlier returns when a direct run request may be executed: once the messages that the stream has
// for its conversation are applied. A heartbeat need not wait.
func (r *Reader) AwaitEarlier(ctx context.Context, nc *nats.Conn, c status.ConversationID, request []byte) error {
	if _, invalid := status.ParseConversationID(string(c)); invalid != nil || operationOf(request) == runop.Heartbeat {
		return nil
	}
	var err error
	if _, isWaiting := r.progress.waitingSince(c); !isWaiting {
		err = r.awaitSubjects(ctx, r.remoteOn(nc), r.subjectsOf(c))
	}
	if _, isWaiting := r.progress.waitingSince(c); isWaiting {
		return errLookupFailed
	}
	return err
}

func (r *Reader) awaitSubjects(ctx context.Context, from remote, subjects string) error {
	if from.mayCrossLeaf() {
		return r.awaitEnd(ctx, from, subjects)
	}
	seq, err := from.fetchLastSequence(ctx, subjects)
	if err != nil {
		return err
	}
	return r.progress.await(ctx, seq)
}
