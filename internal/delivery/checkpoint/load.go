package checkpoint

import (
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

// loadState holds the records read from the stream so far.
type loadState struct {
	nextSeq uint64
	newest  map[string]map[Key]record // by node
}

// load reads the stream and restores the last record of each key. While the stream does not
// respond, it retries from the position reached. No record is skipped for its age: if the
// previous process was also killed early, it may not have rewritten the records of the process
// before it.
func (k *Keeper) load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxReadAttempts*k.opts.Timeout)
	defer cancel()
	p := &loadState{newest: map[string]map[Key]record{}}
	defer func() { k.restore(p.newest) }() // also restores a partial result after an error
	for {
		err := k.readToEnd(ctx, p)
		if err == nil || errors.Is(err, jetstream.ErrStreamNotFound) || !pause.For(ctx.Done(), readRetryDelay) {
			return err
		}
	}
}

// readToEnd reads up to the current end of the stream.
func (k *Keeper) readToEnd(ctx context.Context, p *loadState) error {
	ctx, cancel := context.WithTimeout(ctx, k.opts.Timeout)
	defer cancel()
	stream, err := k.js.Stream(ctx, k.stream)
	if err != nil {
		return err
	}
	state := stream.CachedInfo().State
	now := time.Now()
	for p.nextSeq = max(p.nextSeq, state.FirstSeq, 1); p.nextSeq <= state.LastSeq; {
		startSeq := p.nextSeq
		messages, err := jetstreamext.GetBatch(ctx, k.js, k.stream, readBatchMessages, jetstreamext.GetBatchSeq(startSeq), jetstreamext.GetBatchMaxBytes(readBatchBytes))
		if err != nil {
			return err
		}
		for m, err := range messages {
			if err != nil && !errors.Is(err, jetstreamext.ErrNoMessages) {
				return err
			}
			if err == nil {
				k.loadMessage(p, m, now.Add(m.Time.Sub(stream.CachedInfo().TimeStamp)))
			}
		}
		if p.nextSeq == startSeq {
			return errReplicaBehind
		}
	}
	return nil
}

// loadMessage adds the records in m to p. createdAt is m's creation time by this node's clock.
func (k *Keeper) loadMessage(p *loadState, m *jetstream.RawStreamMsg, createdAt time.Time) {
	records, err := readRecords(m.Data)
	if err != nil {
		k.opts.Logger.Warn("ignoring invalid stored checkpoints", "error", err)
	}
	adjustForClockSkew(records, m.Header, createdAt)
	node := nodeOf(m.Subject)
	if node == k.node {
		k.savedSubjects = append(k.savedSubjects, strings.Fields(m.Header.Get(subjectsHeader))...)
	}
	if p.newest[node] == nil {
		p.newest[node] = map[Key]record{}
	}
	for _, r := range records {
		p.newest[node][r.key] = r
	}
	p.nextSeq = m.Sequence + 1
}

func (k *Keeper) restore(newest map[string]map[Key]record) {
	k.store.restore(slices.Collect(maps.Values(newest[k.node])))
	delete(newest, k.node)
	for node, records := range newest {
		for _, r := range records {
			k.store.applyRemote(node, r)
		}
	}
	k.restored.Store(uint64(k.store.Stats().Keys))
}
