// Package intaketest has stand-ins for the components around package intake, for tests that store
// only plain statuses.
package intaketest

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Complete returns deps with stand-ins for the missing dependencies, except for the directory.
func Complete(deps intake.Deps) intake.Deps {
	if deps.Runs == nil {
		deps.Runs = NoRuns{}
	}
	if deps.Senders == nil {
		deps.Senders = noRevocations{}
	}
	if deps.Deletions == nil {
		deps.Deletions = noDeletions
	}
	if deps.Delays == nil {
		deps.Delays = ignoredDelays{}
	}
	return deps
}

// NoRuns is an intake.Runs that wants no status, and fails every run request.
type NoRuns struct{}

// Wants implements intake.Runs.
func (NoRuns) Wants(*ingest.Status) bool { return false }

// MayWant implements intake.Runs.
func (NoRuns) MayWant(status.ConversationID, status.Category, []byte) bool { return false }

// NewBatch implements intake.Runs.
func (NoRuns) NewBatch(ingest.Order) ingest.RunBatch { return nil }

// RequestMsg implements intake.Runs.
func (NoRuns) RequestMsg(_ status.ConversationID, _ *nats.Msg, reply func([]byte)) {
	reply(status.ErrBadRequest.Withf("this server has no runs").Response())
}

// Lost implements intake.Runs.
func (NoRuns) Lost(*ingest.Status, *status.Error) {}

type noRevocations struct{}

func (noRevocations) HoldFrom() ingest.SenderCheck { return nil }

func (noRevocations) AwaitRevocation(context.Context, *status.Error) bool { return false }

func noDeletions(context.Context) (map[status.ConversationID]time.Time, error) { return nil, nil }

type ignoredDelays struct{}

func (ignoredDelays) Hold(status.ConversationID, status.Category, []byte) func() { return nil }
