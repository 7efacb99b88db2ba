package intake

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// errInProcess is JetStream's reply to an id that a cluster is still replicating.
var errInProcess = &status.Error{ErrCode: 10158}

const inProcessWait = 20 * time.Millisecond

// Local returns the entry point for Statuswire's own transports, such as the HTTP API. It
// works between Start and Stop.
func (s *Service) Local() ingest.Intake { return localIntake{s} }

type localIntake struct{ service *Service }

func (l localIntake) Knows(c status.ConversationID, cat status.Category) bool {
	return l.service.deps.Directory.KnowsCategory(c, cat)
}

func (l localIntake) Validate(ctx context.Context, p ingest.Published) (*ingest.Status, *status.Error) {
	lookup := noLookup
	if !l.service.knows(p.Target) {
		lookup = l.newLookupFunc(ctx)
	}
	valid := ingest.NewStatus()
	refusal := l.service.validate(valid, &p, lookup)
	if refusal != nil && refusal.Is(status.ErrUnknownCategory) && l.categoryExistsOnLeader(ctx, p.Conversation, p.Category) {
		refusal = l.service.validate(valid, &p, lookup)
	}
	if refusal != nil {
		return nil, refusal
	}
	return valid, nil
}

// categoryExistsOnLeader reports whether another node has added a category that has not been
// replicated to this node yet. Behind a load balancer, the publish that follows such a change
// may reach any node.
func (l localIntake) categoryExistsOnLeader(ctx context.Context, c status.ConversationID, cat status.Category) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return l.service.deps.Directory.FindCategory(ctx, c, cat)
}

func (l localIntake) Admit(ctx context.Context, c status.ConversationID) *status.Error {
	return l.service.checkCategory(l.newLookupFunc(ctx), c, "info") // every conversation has this category
}

func (l localIntake) CheckStall(arrivedAt time.Time) *status.Error {
	return l.service.checkStall(arrivedAt)
}

// newLookupFunc returns a function that looks up a conversation, waiting for an external
// directory if necessary.
func (l localIntake) newLookupFunc(ctx context.Context) lookupFunc {
	return func(_ context.Context, id status.ConversationID) ([]status.Category, error) {
		if l.service.deps.Directory.Remembers(id) {
			return l.service.deps.Directory.Categories(ctx, id)
		}
		result := l.service.lookUp(id)
		return result.categories, result.err
	}
}

func (l localIntake) Rejected(refusal *status.Error) {
	l.service.counts.received.Add(1)
	l.service.counts.countRejection(refusal)
}

func (l localIntake) StoreInOrder(statuses []*ingest.Status, authorize func() *status.Error) []ingest.Outcome {
	return l.storeUntilDecided(localTry{statuses: statuses, order: ingest.InOrder, authorizer: senderOnly(authorize)})
}

func (l localIntake) StoreEach(statuses []*ingest.Status, authorizer ingest.Authorizer) []ingest.Outcome {
	return l.storeUntilDecided(localTry{statuses: statuses, order: ingest.AnyOrder, authorizer: authorizer})
}

// senderOnly is an ingest.Authorizer that decides on all statuses together.
type senderOnly func() *status.Error

func (authorize senderOnly) AuthorizeSender() *status.Error { return authorize() }

func (senderOnly) AuthorizeItem(int) *status.Error { return nil }

// storeUntilDecided returns the outcome of each status. If a publisher's retry overlaps its original
// request, it tries again for the statuses which the original is still storing.
func (l localIntake) storeUntilDecided(try localTry) []ingest.Outcome {
	if len(try.statuses) == 0 {
		return nil
	}
	all := try.statuses
	try.service = l.service
	try.deadline = time.Now().Add(ackTimeout)
	outcomes := try.send()
	for slices.ContainsFunc(outcomes, isInProcess) && time.Now().Before(try.deadline) {
		if !pause.For(l.service.tasks.Done(), inProcessWait) {
			break
		}
		try.statuses = nil
		try.indexes = nil
		for i, o := range outcomes {
			if isInProcess(o) {
				try.statuses = append(try.statuses, all[i])
				try.indexes = append(try.indexes, i)
			}
		}
		for i, o := range try.send() {
			outcomes[try.indexes[i]] = o
		}
	}
	return outcomes
}

func isInProcess(o ingest.Outcome) bool { return o.Err != nil && errors.Is(o.Err, errInProcess) }
