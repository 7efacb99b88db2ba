package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// maxReadAttempts limits loading to this multiple of Options.Timeout, which is long enough
	// for the stream to elect a new leader.
	maxReadAttempts = 3
	readRetryDelay  = 100 * time.Millisecond

	// Limits of one batch request.
	readBatchMessages = 500
	readBatchBytes    = 4 << 20
)

var errReplicaBehind = errors.New("checkpoint: the replica that replied has not caught up with the stream")

// storedMessage is a message of the stream.
type storedMessage struct {
	*jetstream.RawStreamMsg
	node      string
	createdAt time.Time // by this node's clock
}

// newestRecords holds the last record of each key, by node.
type newestRecords map[string]map[Key]record

func (n newestRecords) put(node string, records []record) {
	if n[node] == nil {
		n[node] = map[Key]record{}
	}
	for _, r := range records {
		n[node][r.key] = r
	}
}

// load reads the stream and restores the last record of each key. While the stream does not
// respond, it retries from the position reached.
func (k *Keeper) load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxReadAttempts*k.opts.Timeout)
	defer cancel()
	newest := newestRecords{}
	defer k.restore(newest) // also restores a partial result after an error
	handle := func(m storedMessage) { k.loadMessage(newest, m) }
	return retryRead(ctx, func() error { return k.readToEnd(ctx, handle) })
}

// retryRead calls read until it succeeds, the stream is found missing, or ctx ends.
func retryRead(ctx context.Context, read func() error) error {
	for {
		err := read()
		if err == nil || errors.Is(err, jetstream.ErrStreamNotFound) || !pause.For(ctx.Done(), readRetryDelay) {
			return err
		}
	}
}

// readToEnd reads up to the current end of the stream.
func (k *Keeper) readToEnd(ctx context.Context, handle func(storedMessage)) error {
	ctx, cancel := context.WithTimeout(ctx, k.opts.Timeout)
	defer cancel()
	stream, err := k.js.Stream(ctx, k.stream)
	if err != nil {
		return err
	}
	k.streamCreatedAt = stream.CachedInfo().Created
	return k.readUpTo(ctx, stream.CachedInfo(), handle)
}

// readUpTo passes the messages from k.nextSeq on to handle, at least up to the end that info has.
func (k *Keeper) readUpTo(ctx context.Context, info *jetstream.StreamInfo, handle func(storedMessage)) error {
	now := time.Now()
	for k.nextSeq = max(k.nextSeq, info.State.FirstSeq, 1); k.nextSeq <= info.State.LastSeq; {
		startSeq := k.nextSeq
		messages, err := jetstreamext.GetBatch(ctx, k.js, k.stream, readBatchMessages, jetstreamext.GetBatchSeq(startSeq), jetstreamext.GetBatchMaxBytes(readBatchBytes))
		if err != nil {
			return err
		}
		for m, err := range messages {
			if err != nil && !errors.Is(err, jetstreamext.ErrNoMessages) {
				return err
			}
			if err == nil {
				handle(storedMessage{m, nodeOf(m.Subject), now.Add(m.Time.Sub(info.TimeStamp))})
				k.nextSeq = m.Sequence + 1
			}
		}
		if k.nextSeq == startSeq {
			return errReplicaBehind
		}
	}
	return nil
}

func (k *Keeper) loadMessage(newest newestRecords, m storedMessage) {
	newest.put(m.node, k.validRecords(m))
	if m.node != k.node {
		return
	}
	k.ownLog.add(m.Sequence, m.createdAt, bytes.Count(m.Data, []byte("\n")))
	if time.Since(m.createdAt) <= k.store.settleTime() {
		k.savedSubjects = append(k.savedSubjects, strings.Fields(m.Header.Get(subjectsHeader))...)
	}
}

// validRecords returns the records in m, without what has expired.
func (k *Keeper) validRecords(m storedMessage) []record {
	records, err := readRecords(m.Data)
	if err != nil {
		k.opts.Logger.Warn("ignoring invalid stored checkpoints", "error", err)
	}
	adjustForClockSkew(records, m.Header, m.createdAt)
	now := time.Now()
	for _, r := range records {
		maps.DeleteFunc(r.checkpoints, func(_ string, cp timedCheckpoint) bool { return cp.hasExpired(now) })
	}
	return records
}

func (k *Keeper) restore(newest newestRecords) {
	k.store.restore(slices.Collect(maps.Values(newest[k.node])))
	delete(newest, k.node)
	k.applyOthers(newest)
	k.restored.Store(uint64(k.store.Stats().Keys))
}

func (k *Keeper) applyOthers(newest newestRecords) {
	for node, records := range newest {
		for _, r := range records {
			k.store.applyRemote(node, r)
		}
	}
}
