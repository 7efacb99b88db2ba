package clientconn

import (
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/status"
)

// The fan-out asks each receiver for its scope, and skips the statuses outside it before any filter
// sees them. A session keeps its user, so the run of its grant never changes.

// loadRunScope prepares RunScope for new subscriptions to a conversation, which is empty for an inbox.
func (s *Session) loadRunScope(c status.ConversationID) clienterr.Refusal {
	run := s.Grant().LinkRun
	if run == "" || c == "" || s.hub.deps.RunScope == nil {
		return clienterr.Refusal{}
	}
	scope, err := s.hub.deps.RunScope(s.ctx, c, run)
	if err != nil {
		return clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
	}
	s.runScope.Store(scope)
	return clienterr.Refusal{}
}

// RunScope returns nil unless the grant is limited to one run.
func (s *Session) RunScope() *runscope.Scope {
	if scope := s.runScope.Load(); scope != nil {
		return scope
	}
	if run := s.Grant().LinkRun; run != "" {
		return runscope.New(run, runscope.Steps{})
	}
	return nil
}

// Scope implements fanout.FilteredReceiver.
func (sub *Subscription) Scope() *runscope.Scope { return sub.session.RunScope() }
