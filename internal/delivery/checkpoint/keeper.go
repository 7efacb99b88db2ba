package checkpoint

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Keeper has a Store outlive its process: it writes what changes to a stream, and
// reads it back at the start. A process that is killed loses what it has not
// written yet; then more comes twice. The first mark of a subject is written soon:
// without it nothing would come of what was missed.
type Keeper struct {
	store    *Store
	opts     Options
	nc       *nats.Conn
	js       jetstream.JetStream
	stream   string
	node     string               // this one
	peerSubs []*nats.Subscription // to other nodes

	mu      sync.Mutex // guards started
	started bool

	tasks         lifecycle.Group // run
	broadcastLoop sync.WaitGroup  // who tells other nodes

	written, failures, bytes atomic.Uint64
	restored                 atomic.Uint64
}

// KeeperStats counts what a Keeper did since it was made.
type KeeperStats struct {
	Restored uint64 // keys read back at the start
	Written  uint64 // records that the stream has acknowledged
	Bytes    uint64 // of the messages that they were in
	Failures uint64 // messages that the stream has not acknowledged
}

// NewKeeper makes a keeper of the store on nc, a connection of the engine's
// PartMarks; stream is the name of the stream, node the engine's Node. It starts
// nothing.
func NewKeeper(nc *nats.Conn, stream, node string, store *Store) (*Keeper, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, fmt.Errorf("checkpoint: %w", err)
	}
	return &Keeper{store: store, opts: store.opts, nc: nc, js: js, stream: stream, node: node}, nil
}

// Start reads back what an earlier process has left, and begins to write. What
// cannot be read is lost, which ends nothing: those browsers begin from now.
func (k *Keeper) Start(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.started || k.tasks.Closed() {
		return ErrStarted
	}
	k.started = true
	if k.nc.ConnectedClusterName() != "" {
		if err := k.startPeerSync(); err != nil {
			return err
		}
	}
	if err := k.load(ctx); err != nil {
		k.opts.Logger.Warn("failed to load checkpoints; reconnecting clients will receive only new statuses", "error", err)
	}
	k.tasks.Go(k.run) // ends with Stop
	return nil
}

// Stop writes what the stream does not have yet, for as long as the context
// allows. Connections should have ended by then.
func (k *Keeper) Stop(ctx context.Context) error {
	k.mu.Lock()
	started, first := k.started, k.tasks.Cancel()
	k.mu.Unlock()
	if !started {
		return nil
	}
	k.broadcastLoop.Wait()
	if first {
		k.stopPeerSync()
	}
	if err := k.tasks.Wait(ctx); err != nil {
		return fmt.Errorf("checkpoint: stop: %w", err)
	}
	if !first {
		return nil
	}
	if _, err := k.write(ctx, k.store.dueKeys()); err != nil {
		if len(k.peerSubs) > 0 {
			k.opts.Logger.Warn("failed to write final checkpoints; the other nodes have copies", "error", err)
			return nil
		}
		return fmt.Errorf("checkpoint: write final checkpoints: %w", err)
	}
	return nil
}

// Stats returns the counts of now.
func (k *Keeper) Stats() KeeperStats {
	return KeeperStats{
		Restored: k.restored.Load(), Written: k.written.Load(),
		Bytes: k.bytes.Load(), Failures: k.failures.Load(),
	}
}

// run writes from time to time until Stop, and a mark that is the first of its
// subject soon.
func (k *Keeper) run() {
	timer := time.NewTimer(k.opts.WriteEvery)
	defer timer.Stop()
	failing := false
	write := func(keys []Key) (minDelay time.Duration) {
		if len(keys) == 0 {
			return 0 // which tells nothing of the stream
		}
		size, err := k.write(context.Background(), keys)
		if err != nil && !failing {
			k.opts.Logger.Warn("failed to write checkpoints; retrying", "error", err)
		}
		failing = err != nil
		// What all connections write in one go is bounded by how long it may take.
		return time.Duration(size) * time.Second / time.Duration(k.opts.MaxWriteRate)
	}
	for {
		select {
		case <-timer.C:
			timer.Reset(max(k.opts.WriteEvery, write(k.store.dueKeys())))
		case <-k.store.urgentSignal:
			if !pause.For(k.tasks.Done(), urgentWriteDelay) || !pause.For(k.tasks.Done(), write(k.store.urgentKeys())) {
				return
			}
		case <-k.tasks.Done():
			return
		}
	}
}

// beginWait is how long the first mark of a subject waits for others.
const urgentWriteDelay = 100 * time.Millisecond

const (
	// maxMessageBytes is how large a message of the stream gets, and a record.
	maxMessageBytes = 256 << 10
	// recordsAtOnce are read under the store's lock together.
	recordBatchSize = 64
)

// write sends what is known of the keys and returns how many bytes that was.
func (k *Keeper) write(ctx context.Context, keys []Key) (size int, err error) {
	var message []byte
	var pending []record
	send := func() error {
		if len(pending) == 0 {
			return nil
		}
		err := k.publish(ctx, message)
		if err != nil {
			k.store.markWriteFailed(pending)
			k.failures.Add(1)
		} else {
			k.store.confirmWritten(pending)
			k.written.Add(uint64(len(pending)))
			k.bytes.Add(uint64(len(message)))
			size += len(message)
		}
		message, pending = message[:0], pending[:0]
		return err
	}
	for len(keys) > 0 {
		n := min(recordBatchSize, len(keys))
		records := k.store.takeRecords(keys[:n])
		keys = keys[n:]
		for i, r := range records {
			line, err := appendRecord(nil, r)
			if err == nil && len(line) > maxMessageBytes {
				err = fmt.Errorf("checkpoints of one connection are too large: %d bytes", len(line))
			}
			if err != nil {
				k.opts.Logger.Error("failed to encode checkpoint", "error", err)
				continue
			}
			if len(message)+len(line) > maxMessageBytes {
				if err := send(); err != nil {
					k.store.markWriteFailed(records[i:])
					return size, err
				}
			}
			message, pending = append(message, line...), append(pending, r)
		}
	}
	return size, send()
}

func (k *Keeper) publish(ctx context.Context, lines []byte) error {
	ctx, cancel := context.WithTimeout(ctx, k.opts.Timeout)
	defer cancel()
	_, err := k.js.PublishMsg(ctx, newMessageWithClock(subjectRoot+k.node, lines), jetstream.WithRetryAttempts(0))
	return err
}
