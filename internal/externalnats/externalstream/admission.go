package externalstream

import (
	"context"
	"maps"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// lookupWait is how long a batch waits for the directory.
const lookupWait = time.Second

var errLookupFailed = status.ErrUnavailable.Withf("a conversation cannot be looked up at the moment")

// admit returns the messages that can be applied now. It rejects those of deleted conversations and runs,
// and defers those whose conversation cannot be looked up.
func (w *writer) admit(ctx context.Context, messages []*message) []*message {
	w.lookUp(ctx, messages)
	admitted := make([]*message, 0, len(messages))
	for _, m := range messages {
		switch {
		case w.isDeleted(m):
			w.reject(m, ingest.Deleted(m.conversation, nil))
		case w.isOfDeletedRun(m):
			w.reject(m, status.ErrRunDeleted)
		case w.failing[m.conversation]:
			m.isDeferred = true
		default:
			admitted = append(admitted, m)
		}
	}
	return admitted
}

// isDeleted reports whether a message was published for an earlier conversation with its id. A time far
// in the future is from a wrong clock, and would reject the present conversation's messages too.
func (w *writer) isDeleted(m *message) bool {
	until := w.DeletedUntil(m.conversation)
	return m.publishedAt.Before(until) && time.Until(until) < clockMargin
}

// isOfDeletedRun reports whether a message was published for a run that has been deleted since. After a restore,
// its start would otherwise use the id again.
func (w *writer) isOfDeletedRun(m *message) bool {
	run := status.RunFieldsOf(m.Data).Run
	if run == "" {
		return false
	}
	at := w.RunDeletedAt(m.conversation, run)
	return m.publishedAt.Before(at) && time.Until(at) < clockMargin
}

// lookUp adds the conversations to w.failing that get no answer within lookupWait.
func (w *writer) lookUp(ctx context.Context, messages []*message) {
	type answer struct {
		conversation status.ConversationID
		refusal      *status.Error
	}
	answers := make(chan answer, len(messages))
	seen := map[status.ConversationID]bool{}
	unanswered := map[status.ConversationID]bool{}
	for _, m := range messages {
		c := m.conversation
		if seen[c] || w.failing[c] || m.checkSubject() != nil || w.isDeleted(m) {
			continue
		}
		seen[c] = true
		if !w.Sink().Knows(c, "info") { // every conversation has this category
			unanswered[c] = true
			go func() { answers <- answer{c, w.Sink().Admit(ctx, c)} }() // exits when the lookup times out
		}
	}
	timeout := time.After(lookupWait)
	for len(unanswered) > 0 {
		select {
		case a := <-answers:
			delete(unanswered, a.conversation)
			w.failing[a.conversation] = a.refusal != nil && isTemporary(a.refusal)
		case <-timeout:
			maps.Copy(w.failing, unanswered)
			return
		}
	}
}
