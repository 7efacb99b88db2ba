package broadcaster

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// The releases used further methods of a Directory and of Runs if they were present. The adapters
// here supply those that a program lacks. The server itself does not use them.

func (o Options) intakeDeps(dir Directory) intake.Deps {
	deps := intake.Deps{
		Directory: directoryAdapter{dir},
		Runs:      intake.NoRuns,
		Senders:   sendersAdapter{o},
		Deletions: intake.NoDeletions,
		Delays:    runsAdapter{Runs: o.Runs},
	}
	if o.Runs != nil {
		deps.Runs = runsAdapter{Runs: o.Runs, directory: directoryAdapter{dir}}
	}
	return deps
}

type directoryAdapter struct{ Directory }

func (a directoryAdapter) KnowsCategory(id status.ConversationID, cat status.Category) bool {
	d, ok := a.Directory.(interface {
		KnowsCategory(status.ConversationID, status.Category) bool
	})
	return ok && d.KnowsCategory(id, cat)
}

func (a directoryAdapter) Generation(id status.ConversationID) string {
	d, ok := a.Directory.(interface {
		Generation(status.ConversationID) string
	})
	if !ok {
		return ""
	}
	return d.Generation(id)
}

func (a directoryAdapter) MayFindCategory(id status.ConversationID, cat status.Category) bool {
	d, ok := a.Directory.(directory.CategoryFinder)
	return ok && d.MayFindCategory(id, cat)
}

func (a directoryAdapter) FindCategory(ctx context.Context, id status.ConversationID, cat status.Category) bool {
	d, ok := a.Directory.(directory.CategoryFinder)
	return ok && d.FindCategory(ctx, id, cat)
}

// runsAdapter is also its own ingest.RunBatch, which sends each status at once.
type runsAdapter struct {
	Runs
	directory directoryAdapter
}

// Wants does not ask the program about a delta, or a status whose category needed a lookup, because
// the releases always submitted those. The program gets only normalized payloads.
func (a runsAdapter) Wants(valid *ingest.Status) bool {
	if valid.IsDelta() || !a.directory.KnowsCategory(valid.Conversation, valid.Category) {
		return true
	}
	return a.Runs.Wants(valid.Conversation, valid.Category, valid.Data)
}

func (a runsAdapter) MayWant(c status.ConversationID, cat status.Category, payload []byte) bool {
	if ingest.MayNameRun(payload) || !a.directory.KnowsCategory(c, cat) {
		return true
	}
	normalized, err := status.Normalize(payload, cat, time.Now())
	return err != nil || a.Runs.Wants(c, cat, normalized.Data)
}

func (a runsAdapter) NewBatch(ingest.Order) ingest.RunBatch { return a }

func (a runsAdapter) Submit(valid *ingest.Status) ingest.Verdict {
	m := valid.Msg()
	switch taken, refusal := a.Runs.Submit(valid.Conversation, valid.Category, m); {
	case refusal != nil:
		return ingest.Rejected(refusal)
	case taken:
		return ingest.Taken
	}
	valid.SetMsg(m) // the program may have changed it
	return ingest.Ordinary
}

func (runsAdapter) Flush() {}

func (a runsAdapter) RequestMsg(c status.ConversationID, m *nats.Msg, reply func([]byte)) {
	r, ok := a.Runs.(interface {
		RequestMsg(status.ConversationID, *nats.Msg, func([]byte))
	})
	if ok {
		r.RequestMsg(c, m, reply)
	} else {
		a.Request(c, m.Data, reply)
	}
}

func (a runsAdapter) Lost(valid *ingest.Status, reason *status.Error) {
	r, ok := a.Runs.(interface {
		Lost(status.ConversationID, status.Category, *nats.Msg, *status.Error)
	})
	if ok {
		r.Lost(valid.Conversation, valid.Category, valid.Msg(), reason)
	}
}

func (a runsAdapter) Hold(c status.ConversationID, cat status.Category, payload []byte) (done func()) {
	r, ok := a.Runs.(interface {
		Delayed(status.ConversationID, status.Category, []byte) func()
	})
	if !ok {
		return nil
	}
	return r.Delayed(c, cat, payload)
}

// senderGuard is a Runs that replaces Options.Hold.
type senderGuard interface {
	HoldFrom(c status.ConversationID, cat status.Category, limited bool, header []byte) func() *status.Error
	AwaitRevocation(context.Context, *status.Error) bool
}

type sendersAdapter struct{ opts Options }

func (a sendersAdapter) HoldFrom(c status.ConversationID, cat status.Category, origin ingest.Origin) func() *status.Error {
	if guard, ok := a.opts.Runs.(senderGuard); ok {
		return guard.HoldFrom(c, cat, origin.Limited, origin.Header)
	}
	if a.opts.Hold == nil {
		return nil
	}
	return a.opts.Hold(c, cat)
}

func (a sendersAdapter) AwaitRevocation(ctx context.Context, refusal *status.Error) bool {
	guard, ok := a.opts.Runs.(senderGuard)
	return ok && guard.AwaitRevocation(ctx, refusal)
}
