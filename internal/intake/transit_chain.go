package intake

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
)

// A chain is a write of several plain statuses to a cluster's stream. It is sent as a JetStream fast batch, so
// that a leader stores none of them without those before it, even if it is elected in the middle of the write.

// chainReply is any reply to a chain.
type chainReply struct {
	Type     string `json:"type"` // "ack" for progress, "gap" or "err" for a failure, and empty for the last reply
	Sequence uint64 `json:"seq"`
	Count    int    `json:"count"` // of the stored statuses
}

// isLink reports whether a passage goes to the stream in a chain, unless it is alone.
func (t *transit) isLink(p *passage) bool {
	return t.service.opts.Clustered && p.isKept && !p.isForRuns
}

// sendChain buffers the links of a lane's write.
func (t *transit) sendChain(f *forwarder, l *lane, links []*passage) {
	if len(links) < 2 {
		for _, p := range links {
			f.publishPassage(p)
		}
		return
	}
	t.mu.Lock()
	l.chain = append(l.chain, links...)
	t.mu.Unlock()
	chain := replysubject.Chain{Sender: t.idPrefix, Token: links[0].token, Length: len(links)}
	for i, p := range links {
		f.reply = t.inbox.AppendLink(f.reply[:0], chain, i)
		_ = f.publish(p.Conversation, p.Category, textenc.BorrowString(f.reply), p.header, p.published().Data) // it is repeated
	}
}

// handleChainReply settles a chain that is stored whole. After any failure, its first status is repeated alone,
// and the reply to that tells the cause.
func (t *transit) handleChainReply(token uint64, data []byte) {
	var reply chainReply
	_ = json.Unmarshal(data, &reply) // without responders, the reply is empty
	if reply.Type == "ack" {
		return
	}
	t.mu.Lock()
	defer t.unlock()
	first := t.sent[token]
	if first == nil || first.lane == nil || len(first.lane.chain) == 0 || first.lane.chain[0] != first {
		return
	}
	l := first.lane
	if reply.Type == "" && reply.Count == len(l.chain) {
		t.chainStoredLocked(l, reply.Sequence)
	} else {
		l.giveUpReplies()
	}
	t.advanceLocked(l)
}

// chainStoredLocked settles the links. The stream tells only the sequence of the last.
func (t *transit) chainStoredLocked(l *lane, lastSequence uint64) {
	for i, p := range l.chain {
		var ack ingest.Ack
		if i == len(l.chain)-1 {
			ack.Sequence = lastSequence
		}
		if !p.isSettled { // by repair
			t.storedLocked(p, ack)
		}
	}
}

func (l *lane) endChain() {
	clear(l.chain)
	l.chain = l.chain[:0]
}
