package checkpoint

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Keeper persists a Store: it writes changes to a stream and loads them at startup. If the
// process is killed, unwritten progress is lost and clients receive more duplicates. The first
// checkpoint of a subject is written promptly, because without it a client could not resume at
// all.
type Keeper struct {
	store    *Store
	opts     Options
	nc       *nats.Conn
	js       jetstream.JetStream
	stream   string
	node     string // name of this node
	detours  Detours
	repeats  repeatFilter
	peerSubs []*nats.Subscription // subscriptions to other nodes' records

	ownLog   ownLog
	received receivedSet

	// Used by Start, and then only by maintain.
	streamCreatedAt  time.Time
	nextSeq          uint64 // the first message that has not been read
	purges           []plannedPurge
	maintenanceFails bool

	mu            sync.Mutex // guards the fields below
	started       bool
	savedSubjects []string

	tasks         lifecycle.Group // run and maintain
	broadcastLoop sync.WaitGroup

	written, failures, bytes atomic.Uint64
	restored                 atomic.Uint64
}

// KeeperStats holds a Keeper's counters since it was created.
type KeeperStats struct {
	Restored uint64 // keys loaded at startup
	Written  uint64 // records that the stream has acknowledged
	Bytes    uint64 // size of the acknowledged messages
	Failures uint64 // messages that the stream has not acknowledged
}

// NewKeeper creates a Keeper for the store without starting it. nc needs the permissions of the
// checkpoint component. stream is the name of the stream and node the name of this node.
func NewKeeper(nc *nats.Conn, stream, node string, store *Store, detours Detours) (*Keeper, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, fmt.Errorf("checkpoint: %w", err)
	}
	k := &Keeper{store: store, opts: store.opts, nc: nc, js: js, stream: stream, node: node, detours: detours}
	k.repeats.lastDirect = map[string]int64{}
	k.received.seed = maphash.MakeSeed()
	return k, nil
}

// Start loads the checkpoints of the previous process and starts writing. A failure to load is
// only logged; the affected clients resume from the current position.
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
	k.sendHeartbeat()
	k.tasks.Go(k.run) // ends with Stop
	k.tasks.Every(k.opts.MaintainEvery, k.maintain)
	return nil
}

// Stop writes the remaining changes, until ctx ends. Connections should be closed before it is
// called.
func (k *Keeper) Stop(ctx context.Context) error {
	k.mu.Lock()
	started := k.started
	first := k.tasks.Cancel()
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
	if _, err := k.write(ctx, k.store.dueKeys(), periodic); err != nil {
		if len(k.peerSubs) > 0 {
			k.opts.Logger.Warn("failed to write final checkpoints; the other nodes have copies", "error", err)
			return nil
		}
		return fmt.Errorf("checkpoint: write final checkpoints: %w", err)
	}
	return nil
}

// Stats returns the current counters.
func (k *Keeper) Stats() KeeperStats {
	return KeeperStats{
		Restored: k.restored.Load(), Written: k.written.Load(),
		Bytes: k.bytes.Load(), Failures: k.failures.Load(),
	}
}

// run writes changes periodically, and urgent keys promptly, until Stop is called.
func (k *Keeper) run() {
	timer := time.NewTimer(k.opts.WriteEvery)
	defer timer.Stop()
	failing := false
	write := func(keys []Key, u urgency) (minDelay time.Duration, err error) {
		if len(keys) == 0 {
			return 0, nil // leave failing unchanged
		}
		size, err := k.write(context.Background(), keys, u)
		if err != nil && !failing {
			k.opts.Logger.Warn("failed to write checkpoints; retrying", "error", err)
		}
		failing = err != nil
		// Delay the next write long enough to stay within MaxWriteRate.
		return time.Duration(size) * time.Second / time.Duration(k.opts.MaxWriteRate), err
	}
	for {
		select {
		case <-timer.C:
			dueAt := time.Now()
			minDelay, err := write(k.store.dueKeys(), periodic)
			if err == nil {
				k.ownLog.setFlushedAt(dueAt)
			}
			timer.Reset(max(k.opts.WriteEvery, minDelay))
		case <-k.store.urgentSignal:
			if !pause.For(k.tasks.Done(), urgentWriteDelay) {
				return
			}
			minDelay, _ := write(k.store.urgentKeys(), urgent) // the periodic write retries
			if !pause.For(k.tasks.Done(), minDelay) {
				return
			}
		case <-k.tasks.Done():
			return
		}
	}
}

// urgentWriteDelay is how long an urgent write waits so that it can be batched with others.
const urgentWriteDelay = 100 * time.Millisecond

const (
	// maxMessageBytes limits the size of a stream message, and therefore of a record.
	maxMessageBytes = 256 << 10
	// recordBatchSize is the number of records built per acquisition of the store's lock.
	recordBatchSize = 64
)

// write publishes the records of the keys and returns the number of bytes written.
func (k *Keeper) write(ctx context.Context, keys []Key, u urgency) (size int, err error) {
	var message []byte
	var pending []record
	send := func() error {
		if len(pending) == 0 {
			return nil
		}
		seq, err := k.publish(ctx, k.newMessage(subjectRoot+k.node, message, u))
		if err != nil {
			k.store.markWriteFailed(pending)
			k.failures.Add(1)
		} else {
			k.store.confirmWritten(pending)
			k.ownLog.add(seq, time.Now(), len(pending))
			k.written.Add(uint64(len(pending)))
			k.bytes.Add(uint64(len(message)))
			size += len(message)
		}
		message = message[:0]
		pending = pending[:0]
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
			message = append(message, line...)
			pending = append(pending, r)
		}
	}
	return size, send()
}

func (k *Keeper) publish(ctx context.Context, m *nats.Msg) (seq uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, k.opts.Timeout)
	defer cancel()
	ack, err := k.js.PublishMsg(ctx, m, jetstream.WithRetryAttempts(0))
	if err != nil {
		return 0, err
	}
	return ack.Sequence, nil
}
