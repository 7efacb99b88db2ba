package runs

import (
	"context"
	"slices"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// Delete stops and removes the runs of a deleted conversation, unless another has its id by now.
func (s *Service) Delete(ctx context.Context, c status.ConversationID) error {
	if _, statusErr := s.do(ctx, call{Conversation: c, Sender: Sender{Role: roleAdmin}}); statusErr != nil {
		return statusErr
	}
	return nil
}

func (d *Deps) isReused(ctx context.Context, c status.ConversationID) (bool, error) {
	if d.Exists == nil {
		return false, nil
	}
	return d.Exists(ctx, c)
}

// deleteAll is Service.Delete on the owner. When it returns, STATUS has every status that other
// nodes had forwarded before.
func (s *sweeper) deleteAll(ctx context.Context, c status.ConversationID) error {
	if err := s.store.CheckConversationPurge(c); err != nil { // later, a refusal would end the term
		return err
	}
	inJournal, err := s.deleteUnlessReused(ctx, c)
	if err == nil && inJournal {
		err = s.batcher.rollOver()
	}
	if err != nil || !s.deps.Clustered {
		return err
	}
	if err = natsconn.AwaitHandlers(ctx, s.deps.Ingest, requestTimeout); err == nil {
		_, err = s.store.LastSequence(ctx)
	}
	return err
}

func (s *sweeper) deleteUnlessReused(ctx context.Context, c status.ConversationID) (inJournal bool, err error) {
	_, unlock := s.table.deletions.lockForDeletion(c) // no run can start between the check and the deletion
	defer unlock()
	s.table.mu.Lock()
	all := s.table.catalog.Of(c)
	inJournal = slices.ContainsFunc(all, func(e *catalog.Entry) bool { return s.table.loaded[e] != nil })
	s.table.mu.Unlock()
	if len(all) > 0 {
		if reused, err := s.deps.isReused(ctx, c); err != nil || reused {
			return false, err
		}
	}
	if err := s.leaveTombstones(all); err != nil {
		return inJournal, err
	}
	if err := s.forget(all, s.writer.removeLocked); err != nil {
		return inJournal, err
	}
	err = s.store.PurgeConversation(s.ctx, c)
	if err == nil && len(all) > 0 {
		err = s.store.CommitRuns(s.ctx)
	}
	return inJournal, s.failOn(err)
}
