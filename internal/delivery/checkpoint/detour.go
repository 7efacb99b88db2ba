package checkpoint

import (
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// NATS does not forward a message from one route to another, but a client can move across a cut
// link. The sender therefore names a third node, which repeats the message as a broadcast.
const (
	detourHeader    = "Marks-Detour" // "<third node> <recipient>", once for each recipient
	recipientHeader = "Marks-For"    // in the repeated message, once for each recipient
)

// Detours maps other running nodes to a third node that reaches them. With cutOnly, it omits the
// nodes that this one is in contact with.
type Detours func(cutOnly bool) map[string]string

// It takes seconds to notice a cut link, so urgent records always take the detours. Periodic ones are
// far more numerous, and only prevent duplicates and expiry.
type urgency bool

const (
	urgent   urgency = true
	periodic urgency = false
)

// newMessage returns a message with this node's records.
func (k *Keeper) newMessage(subject string, records []byte, u urgency) *nats.Msg {
	m := newMessageWithClock(subject, records)
	for recipient, via := range k.detours(u == periodic) {
		m.Header.Add(detourHeader, via+" "+recipient)
	}
	return m
}

// passOn repeats another node's message if that node has asked this one to.
func (k *Keeper) passOn(m *nats.Msg) {
	var recipients []string
	for _, detour := range m.Header.Values(detourHeader) {
		if via, recipient, _ := strings.Cut(detour, " "); via == k.node {
			recipients = append(recipients, recipient)
		}
	}
	if len(recipients) == 0 {
		return
	}
	header := nats.Header{clockHeader: m.Header.Values(clockHeader), recipientHeader: recipients}
	repeated := &nats.Msg{Subject: broadcastSubject(nodeOf(m.Subject)), Header: header, Data: m.Data}
	if err := k.nc.PublishMsg(repeated); err != nil {
		k.opts.Logger.Warn("failed to pass on another node's checkpoints", "error", err)
	}
}

// repeatFilter drops the repeated messages that this node does not need. It is safe for concurrent use.
type repeatFilter struct {
	mu         sync.Mutex
	lastDirect map[string]int64 // by node, the clock of its last message that was not repeated
}

// accept is false for a repeated message that is for other nodes, or has also arrived directly.
func (f *repeatFilter) accept(m *nats.Msg, self string) bool {
	sender := nodeOf(m.Subject)
	clock, _ := senderClock(m.Header)
	f.mu.Lock()
	defer f.mu.Unlock()
	if recipients := m.Header.Values(recipientHeader); len(recipients) > 0 {
		return slices.Contains(recipients, self) && clock > f.lastDirect[sender]
	}
	f.lastDirect[sender] = clock
	return true
}
