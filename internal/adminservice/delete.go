package adminservice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// maxPurges limits how many times delete repeats the purge while statuses keep arriving.
const maxPurges = 10

// The kinds of purge.
const (
	ofDeletion  = false
	beforeReuse = true
)

var errReused = errors.New("another conversation has the id")

func (s *Service) delete(ctx context.Context, r admin.DeleteRequest) (any, error) {
	deleteErr := s.dir.Delete(ctx, r.ID)
	if deleteErr != nil && !s.isDeleteRetry(ctx, r.ID, deleteErr) {
		return nil, deleteErr
	}
	purged, err := s.purgeAll(ctx, r.ID)
	if err != nil {
		s.opts.Logger.Error("admin: conversation deleted, but purging its statuses failed", "conversation", r.ID, "error", err)
		s.recordChange(ctx, audit.KindConversationDeleted, r.ID, "", "conversation deleted, its statuses are not purged")
		return nil, admin.ErrNotPurged
	}
	if deleteErr != nil && purged == 0 {
		return nil, deleteErr
	}
	s.recordChange(ctx, audit.KindConversationDeleted, r.ID, "", fmt.Sprintf("conversation deleted, and its statuses (%d)", purged))
	reply := admin.DeleteResponse{ID: r.ID, Purged: purged}
	if dir, ok := s.dir.(directory.DelayedReuse); ok {
		return delayed{reply, dir.ReusableAt(r.ID)}, nil
	}
	return reply, nil
}

// isDeleteRetry reports whether err is a not-found error for a previously deleted conversation,
// whose purge may be incomplete.
func (s *Service) isDeleteRetry(ctx context.Context, id status.ConversationID, err error) bool {
	if !errors.Is(err, directory.ErrNotFound) {
		return false
	}
	wasDeleted, err := s.dir.WasDeleted(ctx, id)
	return err == nil && wasDeleted
}

// purgeLeftovers purges any data left by a deleted conversation with the same id.
func (s *Service) purgeLeftovers(ctx context.Context, id status.ConversationID) error {
	var purged uint64
	err := s.opts.DiscardQueued(ctx, id)
	if err == nil {
		purged, err = s.purge(ctx, id, beforeReuse)
	}
	if err == nil && purged > 0 {
		err = s.syncPurges(ctx)
	}
	if err != nil && err != errReused {
		s.opts.Logger.Error("admin: failed to purge statuses of a deleted conversation with the same id", "conversation", id, "error", err)
		return admin.ErrUnavailable
	}
	return nil
}

// purgeAll repeats the purge until no more statuses arrive, and returns the total purged.
func (s *Service) purgeAll(ctx context.Context, id status.ConversationID) (sum uint64, err error) {
	_, guarded := s.dir.(directory.ReuseGuard) // then nobody can read what this leaves behind
	discardErr := s.opts.DiscardQueued(ctx, id)
	if discardErr != nil && guarded {
		s.opts.Logger.Warn("admin: statuses of a deleted conversation may still be queued", "conversation", id, "error", discardErr)
		discardErr = nil
	}
	for i := range maxPurges {
		n, err := s.purge(ctx, id, ofDeletion)
		if err == errReused && (guarded || i > 0) {
			break
		}
		if err != nil {
			return sum, err
		}
		sum += n
		if i > 0 && n == 0 {
			break
		}
		if !pause.For(ctx.Done(), s.opts.Settle) {
			return sum, ctx.Err()
		}
	}
	return sum, errors.Join(discardErr, s.syncPurges(ctx))
}

func (s *Service) syncPurges(ctx context.Context) error {
	if s.opts.SyncPurges == nil {
		return nil
	}
	return s.opts.SyncPurges(ctx)
}

// purge removes a conversation's statuses from the stream and returns their count, which Purge
// in nats.go does not report. It returns errReused if the conversation exists again.
func (s *Service) purge(ctx context.Context, id status.ConversationID, forReuse bool) (uint64, error) {
	if _, err := status.ParseConversationID(string(id)); err != nil {
		return 0, err // an id such as "*" would purge other conversations
	}
	if s.opts.DeleteRuns != nil {
		if err := s.opts.DeleteRuns(ctx, id); err != nil {
			return 0, fmt.Errorf("delete runs: %w", err)
		}
	}
	selection := map[string]any{"filter": status.ConversationSubjects(id)}
	if s.opts.PurgeLimit != nil {
		last, exists, err := s.opts.PurgeLimit(ctx, id, forReuse)
		if err == nil && exists {
			err = errReused
		}
		if err != nil {
			return 0, err
		}
		selection["seq"] = last + 1
	}
	request, err := json.Marshal(selection)
	if err != nil {
		return 0, err
	}
	reply, err := leader.Request(ctx, s.nc, "$JS.API.STREAM.PURGE."+s.opts.Stream, request)
	if err != nil {
		return 0, fmt.Errorf("purge %s: %w", s.opts.Stream, err)
	}
	var result struct {
		Success bool   `json:"success"`
		Purged  uint64 `json:"purged"`
	}
	if err := json.Unmarshal(reply, &result); err != nil {
		return 0, fmt.Errorf("purge %s: %w", s.opts.Stream, err)
	}
	if !result.Success {
		return 0, fmt.Errorf("purge %s: the server did not report success", s.opts.Stream)
	}
	return result.Purged, nil
}
