package kvcache

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	// conflictCatchUpTimeout is how long a write waits after a conflict for the view to show
	// the conflicting change, before it retries anyway.
	conflictCatchUpTimeout = 200 * time.Millisecond
	// ackTimeout is how long one attempt waits for the bucket's acknowledgement.
	ackTimeout = 2 * time.Second
	// errCodeDuplicateInFlight is a clustered stream's error code while an earlier message with
	// the same ID is still being stored (JSStreamDuplicateMessageConflict).
	errCodeDuplicateInFlight = 10158
	// visibilityTimeout is how long the view may take to show a write before the watch counts
	// as broken.
	visibilityTimeout = 2 * time.Second
)

// Decision is the change to make to an entry.
type Decision[T any] struct {
	Write  bool // false leaves the entry unchanged
	Delete bool
	Next   T
	// Cutoff, if set, replaces Entry.Cutoff. With Delete it amends a delete marker, and so begins no new
	// generation.
	Cutoff string
	// KeepsAccess is true if nobody loses access. The change then waits only for Options.Commit.
	KeepsAccess bool
	// SkipSync leaves the write to the periodic sync. It is for changes that nobody has asked for.
	SkipSync bool
}

// edit is Edit without the sync. A decision not to write is repeated with the leader's entry,
// because another node may have just changed it. The permit in ctx, if any, is checked before
// each attempt.
func (b *Bucket[T]) edit(ctx context.Context, key string, decide func(*Entry[T]) (Decision[T], error)) (T, error) {
	var none T
	if err := b.codec.ValidateKey(key); err != nil { // a wildcard must never become part of a subject
		return none, err
	}
	if err := b.checkWritable(); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.WriteTimeout)
	defer cancel()
	unlock, err := b.locks.lock(ctx, key)
	if err != nil {
		return none, unavailable(err)
	}
	defer unlock()
	// Only the timeout limits the attempts, because the leader's node can win every race for as
	// long as it has writes queued.
	for attempt := 0; ; attempt++ {
		e := b.view.get(key)
		decision, err := decide(e)
		if err != nil || !decision.Write {
			if e, err = b.latest(ctx, key); err != nil {
				return none, err
			}
			decision, err = decide(e)
		}
		if err != nil {
			return none, err
		}
		if !decision.Write {
			return decision.Next, nil
		}
		msg, err := b.message(key, e, decision, expectedRevision(e, attempt))
		if err != nil {
			return none, err
		}
		revision, err := b.store(ctx, msg)
		switch {
		case err == nil:
			return decision.Next, b.afterWrite(ctx, key, revision)
		case IsConflict(err):
			b.catchUp(ctx, key, e)
		default:
			return none, unavailable(err)
		}
		if ctx.Err() != nil {
			return none, fmt.Errorf("%w: %q", ErrConflict, key)
		}
	}
}

// store publishes until the bucket accepts or rejects the message, or ctx ends. Resending is
// safe: a cluster acknowledges a duplicate with the original sequence. A standalone nats-server
// 2.15.3 checks the expected revision first, so there the earlier attempt shows as a conflict.
func (b *Bucket[T]) store(ctx context.Context, msg *nats.Msg) (revision uint64, err error) {
	msg.Header.Set(jetstream.MsgIDHeader, nuid.Next())
	for sent := false; ; sent = true {
		if denied := CheckPermit(ctx); denied != nil {
			if sent { // the write may be the one that revoked its own key
				lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
				revision = b.revisionOf(lookup, msg)
				cancel()
				if revision > 0 {
					return revision, nil
				}
			}
			return 0, denied
		}
		attempt, cancel := context.WithTimeout(ctx, ackTimeout)
		ack, err := b.js.PublishMsg(attempt, msg, jetstream.WithRetryAttempts(0))
		cancel()
		if err == nil {
			return ack.Sequence, nil
		}
		if sent && IsConflict(err) {
			if revision := b.revisionOf(ctx, msg); revision > 0 {
				return revision, nil
			}
		}
		if ctx.Err() != nil || !isTransient(err) {
			return 0, err
		}
		if err := b.checkStorage(); err != nil {
			return 0, err
		}
		if !pause.For(ctx.Done(), initialRetryDelay) {
			return 0, err
		}
	}
}

// revisionOf returns the revision of an unacknowledged write, or 0 if it is not known to be stored.
func (b *Bucket[T]) revisionOf(ctx context.Context, msg *nats.Msg) uint64 {
	m, err := newLeaderReader(b.js.Conn(), b.stream).last(ctx, msg.Subject)
	if err != nil || !bytes.Contains(m.Header, []byte(msg.Header.Get(jetstream.MsgIDHeader))) {
		return 0
	}
	return m.Sequence
}

// isTransient reports whether retrying a write may succeed: the stream has no leader, has just
// lost it, or is still storing the first attempt.
func isTransient(err error) bool {
	if leader.IsTransient(err) {
		return true
	}
	var api *jetstream.APIError
	return errors.As(err, &api) && api.ErrorCode == errCodeDuplicateInFlight
}

// expectedRevision returns the revision for a write's compare-and-swap. A delete marker may
// have been removed, which no watch reports, so every second attempt treats a deleted key as
// never written.
func expectedRevision[T any](e *Entry[T], attempt int) uint64 {
	if e.State == Absent && attempt%2 == 1 {
		return 0
	}
	return e.Revision
}

// message returns the write that replaces the entry e.
func (b *Bucket[T]) message(key string, e *Entry[T], decision Decision[T], revision uint64) (*nats.Msg, error) {
	msg := &nats.Msg{Subject: b.prefix + key, Header: nats.Header{}}
	msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(revision, 10))
	generation := e.Generation
	if decision.Delete && decision.Cutoff == "" {
		generation = strconv.FormatUint(rand.Uint64(), 36) // a revision can recur after a restore
	}
	if generation != "" {
		msg.Header.Set(GenerationHeader, generation)
	}
	if cutoff := cmp.Or(decision.Cutoff, e.Cutoff); cutoff != "" {
		msg.Header.Set(CutoffHeader, cutoff)
	}
	if decision.Delete {
		msg.Header.Set(operationHeader, deleteOperation)
		return msg, nil
	}
	data, err := b.codec.Encode(decision.Next)
	if err != nil {
		return nil, err
	}
	msg.Data, err = strictjson.WithFields(data, e.unknown)
	return msg, err
}

// catchUp briefly waits for the view to show a revision other than e's. If it does not, the
// watch may be broken, and the entry is fetched from the leader.
func (b *Bucket[T]) catchUp(ctx context.Context, key string, e *Entry[T]) {
	shortCtx, cancel := context.WithTimeout(ctx, conflictCatchUpTimeout)
	defer cancel()
	for b.view.get(key).Revision == e.Revision {
		if b.view.await(shortCtx, b.view.revision()+1) != nil {
			_, _ = b.latest(ctx, key) // on failure, the next write attempt conflicts again
			return
		}
	}
	// Add jitter, so that conflicting writers do not retry at the same moment.
	pause.For(ctx.Done(), rand.N(5*time.Millisecond))
}

// awaitVisible waits until the view shows a stored write. If that takes too long, the watch
// must have failed silently, and is restarted.
func (b *Bucket[T]) awaitVisible(ctx context.Context, revision uint64) error {
	shortCtx, cancel := context.WithTimeout(ctx, visibilityTimeout)
	defer cancel()
	if b.view.await(shortCtx, revision) == nil {
		return nil
	}
	if ctx.Err() == nil {
		b.breakWatch(errBehind)
	}
	if err := b.view.await(ctx, revision); err != nil {
		return fmt.Errorf("%w: the write is stored but not yet visible on this node: %w", ErrUnavailable, err)
	}
	return nil
}

func (b *Bucket[T]) checkWritable() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.running || errors.Is(b.watchErr, errStopped) {
		return fmt.Errorf("%w: it is not running", ErrUnavailable)
	}
	if err := b.checkStorage(); err != nil {
		return unavailable(err)
	}
	return nil
}

// checkStorage returns an error while the bucket cannot accept writes, so that writers fail at
// once instead of timing out.
func (b *Bucket[T]) checkStorage() error {
	if err := b.opts.CheckWritable(); err != nil {
		return status.ErrUnavailable.Withf("changes cannot be saved at the moment: %v: try again", err)
	}
	return nil
}

// IsConflict reports whether err is a failed compare-and-swap. A clustered stream uses a
// different error code.
func IsConflict(err error) bool {
	var api *jetstream.APIError
	return errors.As(err, &api) &&
		(api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence || api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant)
}
