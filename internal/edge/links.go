package edge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// The user of a read-only link stands for all of its viewers, who may open it together. It takes turns with
// other users like one of them, but may queue more requests, for longer, and read more.
const linkTimeoutFactor = 10

// timeoutFor returns the time from a request's arrival to its deadline.
func (o Options) timeoutFor(u status.UserID) time.Duration {
	if credential.IsLink(u) {
		return linkTimeoutFactor * o.Timeout
	}
	return o.Timeout
}

// limitsOf returns zero unless the user is a link that shows only a part of the conversation.
func (s *Service) limitsOf(u status.UserID) directory.Limits {
	if limiter, ok := s.deps.Directory.(directory.Limiter); ok {
		return limiter.LimitsOf(u)
	}
	return directory.Limits{}
}

// scopeOf returns nil unless the requester is a link to one run. Call it after checkAccess.
func (s *Service) scopeOf(ctx context.Context, r request) (*runscope.Scope, error) {
	switch run := s.limitsOf(r.user).Run; {
	case run == "":
		return nil, nil
	case s.deps.RunScope == nil:
		return runscope.New(run, runscope.Steps{}), nil
	default:
		return s.deps.RunScope(ctx, r.conversation, run)
	}
}

// narrowQuery limits a link's query to what the link shows. The gateway would remove other categories, but
// only after they had counted towards last and limit.
func (s *Service) narrowQuery(ctx context.Context, r request, q *history.Query) error {
	if !credential.IsLink(r.user) {
		return nil
	}
	_, err := s.checkAccess(ctx, r) // the limits are known only after that
	if err != nil {
		return err
	}
	if len(q.Categories) == 0 {
		q.Categories = s.limitsOf(r.user).Categories
	}
	q.Scope, err = s.scopeOf(ctx, r)
	return err
}

// maxSnapshotSearch is how many of the newest statuses are searched for the snapshot of a link to one run.
// Every subscription of our client joins, so a join must not read the whole conversation.
const maxSnapshotSearch = 1000

// narrowSnapshot leaves a link to one run the last status that the run or its steps have in each category.
func (s *Service) narrowSnapshot(ctx context.Context, r request, snapshot *history.Snapshot) error {
	scope, err := s.scopeOf(ctx, r)
	if scope == nil {
		return err
	}
	last := map[string]history.Message{}
	search := history.Query{Conversation: r.conversation, Before: snapshot.UpToSequence + 1, Last: maxSnapshotSearch, IgnoreEarlierLoss: true}
	for _, m := range snapshot.Messages {
		if scope.Selects(m.Header, m.Data, m.Time) {
			last[m.Subject] = m
		} else if _, category, err := status.ParseSubject(m.Subject); err == nil {
			search.Categories = append(search.Categories, category)
		}
	}
	replay := s.deps.History.Replay(search)
	for done := len(search.Categories) == 0; !done; {
		batch, err := replay.Next(ctx, history.MaxBatch)
		if err != nil {
			return fmt.Errorf("history: %w", err)
		}
		for _, m := range batch.Messages {
			if scope.Selects(m.Header, m.Data, m.Time) {
				last[m.Subject] = m
			}
		}
		done = batch.Done
	}
	snapshot.Messages = slices.SortedFunc(maps.Values(last), func(a, b history.Message) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return nil
}
