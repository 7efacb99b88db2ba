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

	"github.com/statuswire/statuswire/internal/protocol/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	// LogPart is the only part that a job's attempts add to. They write the others again.
	LogPart = "log"
	// GapNotice stands in a part for text that was lost.
	GapNotice = "[… output may be missing here]\n"
)

// maxRefusals is how often a working server may refuse a status before the run ends without it.
const maxRefusals = 5

var errTextRefused = status.ErrRunLimit.Withf("the server takes no more text of the run")

// Publish returns when a status of the run is stored, however long that takes.
func (c *Claim) Publish(ctx context.Context, s apiclient.Status) error {
	s.ID = cmp.Or(s.ID, nuid.Next())
	_, err := c.send(ctx, func(attempt status.Attempt) (status.Run, error) {
		_, written := c.parts.Load(s.Append)
		beginsPart := s.Append != "" && !written
		if c.rewrites && beginsPart && s.Append != LogPart {
			s.Replace = true
		}
		return status.Run{}, c.store(ctx, s, attempt)
	})
	if err == nil && s.Append != "" {
		c.parts.Store(s.Append, s.Category)
	}
	return err
}

func (c *Claim) store(ctx context.Context, s apiclient.Status, attempt status.Attempt) error {
	s.Run = c.start.Run
	s.Attempt = attempt
	prepared, err := apiclient.Prepare(c.deps.Client.Conversation, s)
	if err != nil {
		return err
	}
	_, err = c.deps.Sender.Publish(ctx, prepared, func() (apiclient.Ack, error) {
		return c.storeAlone(ctx, prepared, s.Append != "")
	})
	if err == nil {
		c.storedAt.Store(time.Now().UnixNano())
	}
	return err
}

// storeAlone retries a status. Once the work is over, it gives up if the server replies to other
// requests: full storage refuses text, and only the end of runs frees it.
func (c *Claim) storeAlone(ctx context.Context, prepared *apiclient.Prepared, isDelta bool) (apiclient.Ack, error) {
	var refusals atomic.Int32
	return apiclient.Retry(ctx, c.deps.Client.Retries, func(ctx context.Context) (apiclient.Ack, error) {
		if isDelta && c.refusesText.Load() {
			return apiclient.Ack{}, errTextRefused
		}
		ack, err := c.deps.Client.Transport.Publish(ctx, prepared)
		delaysEnd := errors.Is(err, status.ErrUnavailable) && c.leaving.Load()
		if !delaysEnd || !c.serverReplies(ctx) {
			return ack, err
		}
		if refusals.Add(1) >= maxRefusals {
			c.refusesText.Store(true)
			return ack, errTextRefused
		}
		return ack, err
	})
}

func (c *Claim) serverReplies(ctx context.Context) bool {
	_, err := c.deps.Client.Try(ctx, apiclient.GetState(c.start.Run))
	return err == nil
}

// markLostText begins each part of a new attempt with a notice.
func (c *Claim) markLostText(ctx context.Context, attempt status.Attempt) error {
	for part, category := range c.parts.Range {
		id := fmt.Sprintf("gap-%.16x", sha256.Sum256([]byte(part.(string)))) // the same in a repeated rejoin
		notice := status.Message{ID: id, Category: category.(status.Category), Text: GapNotice}
		if err := c.store(ctx, apiclient.Status{Append: part.(string), Message: notice}, attempt); apiclient.Temporary(err) {
			return err
		}
	}
	return nil
}
