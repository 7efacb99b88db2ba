package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/store/directget"
)

// The stream is a log, with one subject for each node. A checkpoint is written only when it
// changes, so the stream's age limit is long, and the nodes remove outdated records themselves:
//
//	note the stream's end ─▶ write again what is still needed ─▶ purge the subject up to that end
//
// A node does that with its own subject when most of its records are outdated. It does the same with
// the subject of a node that sends no heartbeat, whose checkpoints it adopts. A crash
// between the steps loses nothing (ADR 0058).

const (
	// rewriteInterval is how often an unchanged checkpoint is written. The stream's age
	// limit must exceed this plus lifetime.
	rewriteInterval = 12 * time.Hour
	// minOutdatedRecords keeps a small log from being compacted often.
	minOutdatedRecords = 1000
)

// ownLog describes this node's records since it last began to write everything again. It is safe for
// concurrent use.
type ownLog struct {
	mu        sync.Mutex
	afterSeq  uint64 // the stream's end when it began
	records   int
	firstSeq  uint64 // of the first message with records
	firstAt   time.Time
	flushedAt time.Time // all that was due at this time has been written
}

// add counts the records of a stored message.
func (l *ownLog) add(seq uint64, storedAt time.Time, records int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if seq <= l.afterSeq {
		return
	}
	if l.records == 0 {
		l.firstSeq = seq
		l.firstAt = storedAt
	}
	l.records += records
}

func (l *ownLog) restartAfter(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.afterSeq = seq
	l.records = 0
}

func (l *ownLog) setFlushedAt(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushedAt = t
}

func (l *ownLog) isFlushedAfter(t time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushedAt.After(t)
}

// needsRewrite reports whether the node should write its keys again. keys is their number.
func (l *ownLog) needsRewrite(stream *jetstream.StreamInfo, keys int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	mostlyOutdated := l.records > 2*keys+minOutdatedRecords
	old := time.Since(l.firstAt) >= rewriteInterval
	lost := stream.State.FirstSeq > l.firstSeq
	return l.records > 0 && (mostlyOutdated || old || lost)
}

// plannedPurge is the removal of a node's messages up to a sequence.
type plannedPurge struct {
	node      string
	lastSeq   uint64
	plannedAt time.Time
}

// maintain reads what this node has missed, and compacts the stream. The next call makes up for a
// failure.
func (k *Keeper) maintain() {
	k.sendHeartbeat()
	defer k.received.forgetOlder()
	ctx, cancel := context.WithTimeout(k.tasks.Context(), maxReadAttempts*k.opts.Timeout)
	defer cancel()
	err := k.maintainStream(ctx)
	if err != nil && !k.maintenanceFails && !k.tasks.Closed() {
		k.opts.Logger.Warn("failed to compact the stored checkpoints; retrying", "error", err)
	}
	k.maintenanceFails = err != nil
}

func (k *Keeper) maintainStream(ctx context.Context) error {
	stream, err := k.js.Stream(ctx, k.stream)
	if err != nil {
		return err
	}
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(subjectRoot+"*"))
	if err != nil {
		return err
	}
	recreated := !k.streamCreatedAt.IsZero() && !k.streamCreatedAt.Equal(info.Created)
	k.streamCreatedAt = info.Created
	if recreated { // its sequences begin again
		k.purges = nil
		k.nextSeq = 0
	}
	if recreated || k.ownLog.needsRewrite(info, k.store.countStored()) {
		k.ownLog.restartAfter(info.State.LastSeq)
		k.store.rewriteStored()
		k.purges = append(k.purges, plannedPurge{k.node, info.State.LastSeq, time.Now()})
	}
	if err := k.catchUp(ctx, info); err != nil {
		return err
	}
	for subject := range info.State.Subjects {
		if node := nodeOf(subject); node != k.node && k.store.isSilent(node) && !k.plansPurgeOf(node) {
			k.purges = append(k.purges, plannedPurge{node, info.State.LastSeq, time.Now()})
		}
	}
	return k.runDuePurges(ctx, info.State.LastSeq)
}

func (k *Keeper) plansPurgeOf(node string) bool {
	return slices.ContainsFunc(k.purges, func(p plannedPurge) bool { return p.node == node })
}

// runDuePurges runs the purges that are at least settleTime old. By then, the records that are still
// needed have been written again, and those of a silent node have been adopted.
func (k *Keeper) runDuePurges(ctx context.Context, lastSeq uint64) error {
	k.purges = slices.DeleteFunc(k.purges, func(p plannedPurge) bool { return k.store.lastHeartbeat(p.node).After(p.plannedAt) })
	for len(k.purges) > 0 && k.ownLog.isFlushedAfter(k.purges[0].plannedAt.Add(k.store.settleTime())) {
		p := k.purges[0]
		if p.lastSeq >= lastSeq { // a reader waits for the stream's last message, so that must stay
			if _, err := k.publish(ctx, nats.NewMsg(subjectRoot+k.node)); err != nil {
				return err
			}
		}
		if err := k.deleteMessages(ctx, p); errors.Is(err, errOutOfTime) {
			return nil
		} else if err != nil {
			return fmt.Errorf("delete the records of %s: %w", p.node, err)
		}
		k.purges = k.purges[1:]
	}
	return nil
}

// errOutOfTime means that the next maintenance continues a purge.
var errOutOfTime = errors.New("the purge is not finished")

// deleteMessages removes one message at a time, because JetStream's purge deadlocks a full disk (ADR 0067).
// It begins with the oldest, so that no record outlasts the one that deletes it.
func (k *Keeper) deleteMessages(ctx context.Context, p plannedPurge) error {
	deadline, _ := ctx.Deadline()
	for next := uint64(1); next <= p.lastSeq; {
		sequences, err := k.sequencesOf(ctx, p.node, next)
		if err != nil || len(sequences) == 0 {
			return err
		}
		for _, seq := range sequences {
			if seq > p.lastSeq {
				return nil
			}
			if _, err := leader.DeleteMessage(ctx, k.nc, k.stream, seq); err != nil {
				return err
			}
			if time.Until(deadline) < k.opts.Timeout {
				return errOutOfTime
			}
			next = seq + 1
		}
	}
	return nil
}

// sequencesOf returns some of a node's messages, beginning at a sequence.
func (k *Keeper) sequencesOf(ctx context.Context, node string, from uint64) (sequences []uint64, err error) {
	request := directget.Request{Seq: from, NextFor: subjectRoot + node, Batch: readBatchMessages, MaxBytes: readBatchBytes}
	_, err = directget.Get(ctx, k.nc, k.stream, request, func(m directget.Message) { sequences = append(sequences, m.Sequence) })
	return sequences, err
}
