package checkpoint

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// In a cluster each Keeper subscribes to the records that the other nodes publish to the
// stream, which works even while the stream has no leader. Those records are a few seconds old,
// and a client may reconnect to another node immediately. The checkpoints of a closed
// connection are therefore also broadcast right away, on a subject that is not stored.
const (
	subjectRoot     = "marks."
	broadcastSuffix = ".now" // follows the node name in broadcast subjects
)

// UseCluster sets the function that AwaitSharing calls. Call it before the first Open.
func (s *Store) UseCluster(awaitMajority func(ctx context.Context, after time.Time) error) {
	s.awaitMajority = awaitMajority
}

// AwaitSharing returns nil when a checkpoint that was set at the given time can reach the other nodes.
func (s *Store) AwaitSharing(ctx context.Context, setAt time.Time) error {
	if s.awaitMajority == nil {
		return nil
	}
	return s.awaitMajority(ctx, setAt)
}

// startPeerSync starts exchanging records with the other nodes, until Stop is called.
func (k *Keeper) startPeerSync() error {
	for _, subject := range []string{subjectRoot + "*", broadcastSubject("*")} {
		sub, err := k.nc.Subscribe(subject, k.handlePeerMessage)
		if err != nil {
			return fmt.Errorf("checkpoint: subscribe to other nodes: %w", err)
		}
		k.peerSubs = append(k.peerSubs, sub)
	}
	k.store.enableBroadcasts()
	k.broadcastLoop.Go(func() { // canceled by Stop
		for {
			select {
			case <-k.store.broadcastSignal:
				k.broadcastPending()
			case <-k.tasks.Done():
				return
			}
		}
	})
	return nil
}

// stopPeerSync sends the pending broadcasts and unsubscribes from the other nodes.
func (k *Keeper) stopPeerSync() {
	k.broadcastPending()
	for _, sub := range k.peerSubs {
		_ = sub.Unsubscribe() // fails when the connection is closed
	}
}

func broadcastSubject(node string) string { return subjectRoot + node + broadcastSuffix }

// nodeOf returns the node that publishes on the subject.
func nodeOf(subject string) string {
	return strings.TrimSuffix(strings.TrimPrefix(subject, subjectRoot), broadcastSuffix)
}

func (k *Keeper) handlePeerMessage(m *nats.Msg) {
	node := nodeOf(m.Subject)
	if node == k.node || !k.repeats.accept(m, k.node) {
		return
	}
	k.passOn(m)
	if len(m.Data) == 0 {
		k.store.noteHeartbeat(node)
		return
	}
	if m.Subject == subjectRoot+node {
		k.received.add(m.Data)
	}
	records, err := readRecords(m.Data)
	if err != nil {
		k.opts.Logger.Warn("ignoring invalid checkpoints from another node", "node", node, "error", err)
	}
	adjustForClockSkew(records, m.Header, time.Now())
	for _, r := range records {
		k.store.applyRemote(node, r)
	}
}

// broadcastPending sends the queued records to the other nodes. A lost broadcast is made up for
// by the next write to the stream.
func (k *Keeper) broadcastPending() {
	var lines []byte
	send := func() {
		if err := k.nc.PublishMsg(k.newMessage(broadcastSubject(k.node), lines, urgent)); err != nil {
			k.opts.Logger.Warn("failed to send checkpoints to other nodes; they will be updated later", "error", err)
		}
		lines = nil
	}
	for _, r := range k.store.takeBroadcasts() {
		line, err := appendRecord(nil, r)
		if err != nil {
			continue // write logs this error
		}
		if len(lines) > 0 && len(lines)+len(line) > maxMessageBytes {
			send()
		}
		lines = append(lines, line...)
	}
	if len(lines) > 0 {
		send()
	}
}
