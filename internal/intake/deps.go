package intake

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Deps are the components that a Service works with. All are required.
type Deps struct {
	Directory Directory
	Runs      Runs
	Senders   Senders
	Delays    Delays
	Deletions Deletions

	// SubjectsShowAccount means that only keys limited to some conversations use the submit subjects
	// that spell the conversation. Otherwise a revocation has to suspect more messages.
	SubjectsShowAccount bool
}

func (d Deps) validate() error {
	if d.Directory == nil || d.Runs == nil || d.Senders == nil || d.Delays == nil || d.Deletions == nil {
		return errors.New("broadcaster: a dependency is nil: set Directory, Runs, Senders, Delays and Deletions")
	}
	return nil
}

// Directory looks up conversations.
type Directory interface {
	// Categories returns the default and custom categories of a conversation. An unknown id yields
	// directory.ErrNotFound; any other error is treated as temporary. The context is canceled when
	// the Service stops.
	Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error)
	// Remembers reports whether Categories can answer from memory. It is called before Categories,
	// so that a slow lookup does not delay other conversations.
	Remembers(id status.ConversationID) bool
	// KnowsCategory reports whether Categories would return the category from memory, which saves
	// the lookup. It must not block.
	KnowsCategory(id status.ConversationID, cat status.Category) bool
	// Generation tells apart the conversations that have had an id. It is empty for the first, and
	// must not block.
	Generation(id status.ConversationID) string

	directory.CategoryFinder
}

// Runs handles run requests, and the statuses that belong to runs.
type Runs interface {
	// Wants reports whether a RunBatch could take, reject or delay a status. It does not block, and
	// keeps no reference to the status.
	Wants(valid *ingest.Status) bool
	// MayWant is Wants for a payload that is not parsed yet. In doubt, it returns true.
	MayWant(c status.ConversationID, cat status.Category, payload []byte) bool
	// NewBatch returns a batch for the valid statuses that Wants has selected.
	NewBatch(ingest.Order) ingest.RunBatch
	// RequestMsg executes a service's status.RunRequest in the background.
	RequestMsg(c status.ConversationID, m *nats.Msg, reply func([]byte))
	// Lost takes a valid NATS status that is a delta, and the temporary error that kept it from
	// being stored. It must not wait for storage.
	Lost(valid *ingest.Status, reason *status.Error)
}

// Senders keeps a key from writing through messages that were still waiting when it was revoked.
type Senders interface {
	// HoldFrom is called when a NATS message begins to wait, and for every plain status and run request. It
	// neither blocks nor, as a rule, allocates. Its result, unless nil, is called after each wait.
	HoldFrom() ingest.SenderCheck
	// AwaitRevocation reports whether a run request was rejected because some key was revoked. If
	// so, it waits until the results of HoldFrom know what that key may have sent.
	AwaitRevocation(context.Context, *status.Error) bool
}

// Delays keeps a worker whose messages wait here from counting as silent.
type Delays interface {
	// Hold takes an unvalidated status or run request, and keeps no reference to it. It returns nil
	// or a function to call after the wait. Neither may block.
	Hold(c status.ConversationID, cat status.Category, payload []byte) (done func())
}
