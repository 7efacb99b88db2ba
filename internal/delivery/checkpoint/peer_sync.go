package checkpoint

import (
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// In a cluster each keeper hears what the others write to the stream, whether that has a
// leader or not. That is a few seconds old, so what a connection has left when it ends goes
// to the others at once besides, on a subject that is not stored: its browser may be there
// the next moment.
const (
	subjectRoot     = "marks."
	broadcastSuffix = ".now" // behind the node, of what is not stored
)

// share begins to hear the other nodes, and to tell them. It ends with Stop.
func (k *Keeper) startPeerSync() error {
	for _, subject := range []string{subjectRoot + "*", subjectRoot + "*" + broadcastSuffix} {
		sub, err := k.nc.Subscribe(subject, k.handlePeerMessage)
		if err != nil {
			return fmt.Errorf("checkpoint: subscribe to other nodes: %w", err)
		}
		k.peerSubs = append(k.peerSubs, sub)
	}
	k.store.enableBroadcasts()
	k.broadcastLoop.Go(func() { // ends with Stop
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

// endSharing tells the last, and hears nobody any more.
func (k *Keeper) stopPeerSync() {
	k.broadcastPending()
	for _, sub := range k.peerSubs {
		_ = sub.Unsubscribe() // fails when the connection is closed
	}
}

// nodeOf is whose marks come on the subject.
func nodeOf(subject string) string {
	return strings.TrimSuffix(strings.TrimPrefix(subject, subjectRoot), broadcastSuffix)
}

func (k *Keeper) handlePeerMessage(m *nats.Msg) {
	node := nodeOf(m.Subject)
	if node == k.node {
		return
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

// tell has the other nodes hear at once what has changed since the last time. What is lost
// on the way comes with what is stored.
func (k *Keeper) broadcastPending() {
	var lines []byte
	send := func() {
		if err := k.nc.PublishMsg(newMessageWithClock(subjectRoot+k.node+broadcastSuffix, lines)); err != nil {
			k.opts.Logger.Warn("failed to send checkpoints to other nodes; they will be updated later", "error", err)
		}
		lines = nil
	}
	for _, r := range k.store.takeBroadcasts() {
		line, err := appendRecord(nil, r)
		if err != nil {
			continue // it is said when it is to be stored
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
