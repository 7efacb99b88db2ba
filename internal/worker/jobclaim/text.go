package jobclaim

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// LogPart is the only part that a job's attempts add to. They write the others again.
	LogPart = "log"
	// GapNotice stands in a part for text that was lost.
	GapNotice = "[… output may be missing here]\n"
)

// maxStorageWait is how long the end of a run waits for run storage at most.
const maxStorageWait = 10 * time.Second

var (
	// ErrStorageFull is the status.ErrRunLimit of a status that full run storage has kept out.
	ErrStorageFull = fmt.Errorf("the storage for runs is full: %w", status.ErrRunLimit)
	// ErrMayBeStored means that a limit has rejected a status, but that an earlier try of it has an
	// unknown outcome. Its text must not be sent again under another id.
	ErrMayBeStored = errors.New("the run takes no more text, and the last of it may not be stored")
)

// Publish returns when a status of the run is stored or rejected, however long an outage lasts.
func (c *Claim) Publish(ctx context.Context, s apiclient.Status) error {
	s.ID = cmp.Or(s.ID, nuid.Next())
	var tries tryHistory // it outlasts a rejoin
	_, err := c.send(ctx, func(attempt status.Attempt) (status.Run, error) {
		_, written := c.parts.Load(s.Append)
		beginsPart := s.Append != "" && !written
		if c.rewrites && beginsPart && s.Append != LogPart {
			s.Replace = true
		}
		s.Attempt = attempt
		err := c.store(ctx, s, &tries)
		if err == nil {
			c.sent.Add(s)
		}
		return status.Run{}, err
	})
	if errors.Is(err, status.ErrRunLimit) && tries.mayBeStored.Load() {
		return ErrMayBeStored
	}
	if err == nil && s.Append != "" {
		c.parts.Store(s.Append, s.Category)
	}
	return err
}

func (c *Claim) store(ctx context.Context, s apiclient.Status, tries *tryHistory) error {
	s.Run = c.start.Run
	prepared, err := apiclient.Prepare(c.deps.Client.Conversation, s)
	if err != nil {
		return err
	}
	prepared.Began = c.deps.Client.Began
	_, err = c.deps.Sender.Publish(ctx, prepared, func(batchErr error) (apiclient.Ack, error) {
		if batchErr != nil {
			tries.record(batchErr)
		}
		return c.storeAlone(ctx, prepared, tries)
	})
	if err == nil {
		c.storedAt.Store(time.Now().UnixNano())
	}
	return err
}

// storeAlone retries a status under its id. The only temporary error at which it gives up is full run
// storage, because it may take the end of this run to free that.
func (c *Claim) storeAlone(ctx context.Context, prepared *apiclient.Prepared, tries *tryHistory) (apiclient.Ack, error) {
	return apiclient.Retry(ctx, c.deps.Client.Retries, func(ctx context.Context) (apiclient.Ack, error) {
		ack, err := c.deps.Client.Transport.Publish(ctx, prepared)
		tries.record(err)
		if apiclient.IsStorageFull(err) && c.hasWaitedForStorage() {
			return ack, ErrStorageFull
		}
		return ack, err
	})
}

// tryHistory is what the tries of one status have shown. They can overlap.
type tryHistory struct{ mayBeStored atomic.Bool }

func (h *tryHistory) record(err error) {
	refusal, isRefusal := errors.AsType[*status.Error](err)
	isRejected := isRefusal && !refusal.Retryable() || apiclient.IsStorageFull(err)
	if !isRejected {
		h.mayBeStored.Store(true)
	}
}

// hasWaitedForStorage reports whether the work has been over for so long that the run should end. Most
// of the patience is left for that end.
func (c *Claim) hasWaitedForStorage() bool {
	leftAt := c.leftAt.Load()
	return leftAt != nil && time.Since(*leftAt) >= min(c.deps.Patience/3, maxStorageWait)
}

// markLostText begins each part of a new attempt with a notice.
func (c *Claim) markLostText(ctx context.Context, attempt status.Attempt) error {
	for part, category := range c.parts.Range {
		id := fmt.Sprintf("gap-%.16x", sha256.Sum256([]byte(part.(string)))) // the same in a repeated rejoin
		notice := status.Message{ID: id, Category: category.(status.Category), Text: GapNotice}
		err := c.store(ctx, apiclient.Status{Attempt: attempt, Append: part.(string), Message: notice}, new(tryHistory))
		if apiclient.Temporary(err) {
			return err
		}
	}
	return nil
}
