package checkpoint

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// readTries is how many Timeouts reading back may take: a stream that has lost its
	// leader has another one by then.
	maxReadAttempts = 3
	readRetryDelay  = 100 * time.Millisecond

	// What is asked for at once.
	readBatchMessages = 500
	readBatchBytes    = 4 << 20
)

var errReplicaBehind = errors.New("checkpoint: the replica that replied has not caught up with the stream")

// past is what the stream has, as far as it was read.
type loadState struct {
	nextSeq uint64                    // sequence
	newest  map[string]map[Key]record // by node
}

// readBack reads the stream, whose last record of a key counts, and goes on where it was
// while that does not answer. None is too old: what a killed process has left may not have
// been written again by the next one, if that was killed soon too.
func (k *Keeper) load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxReadAttempts*k.opts.Timeout)
	defer cancel()
	p := &loadState{newest: map[string]map[Key]record{}}
	defer func() { k.restore(p.newest) }() // what was read before an error, too
	for {
		err := k.readToEnd(ctx, p)
		if err == nil || errors.Is(err, jetstream.ErrStreamNotFound) || !pause.For(ctx.Done(), readRetryDelay) {
			return err
		}
	}
}

// readOn reads up to the end that the stream has now.
func (k *Keeper) readToEnd(ctx context.Context, p *loadState) error {
	ctx, cancel := context.WithTimeout(ctx, k.opts.Timeout)
	defer cancel()
	stream, err := k.js.Stream(ctx, k.stream)
	if err != nil {
		return err
	}
	state, now := stream.CachedInfo().State, time.Now()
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

// take takes in a message that was made when this node's clock showed made.
func (k *Keeper) loadMessage(p *loadState, m *jetstream.RawStreamMsg, createdAt time.Time) {
	records, err := readRecords(m.Data)
	if err != nil {
		k.opts.Logger.Warn("ignoring invalid stored checkpoints", "error", err)
	}
	adjustForClockSkew(records, m.Header, createdAt)
	node := nodeOf(m.Subject)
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
