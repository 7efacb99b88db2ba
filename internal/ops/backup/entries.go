package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// Buckets are restored with ordinary per-entry writes instead of being replaced. Watchers on
// every node then see each change, and never an empty bucket, which would deny all access to
// conversations.

const (
	// maxPendingWrites limits the unacknowledged writes.
	maxPendingWrites = 512
	// maxWriteRounds limits the attempts to write an entry that others keep changing.
	maxWriteRounds = 100
	// writeTimeout limits each write.
	writeTimeout = 10 * time.Second

	operationHeader = "KV-Operation" // defined by the key-value specification (NATS ADR-8)
	deleteOperation = "DEL"

	// writtenHeader marks an entry that a restore has written, and has the time of the original. Any other
	// write drops it.
	writtenHeader = "Statuswire-Written"
)

// bucket restores entries into a key-value bucket.
type bucket struct {
	nc        *nats.Conn
	js        jetstream.JetStream
	stream    string
	current   map[string]entry // existing entries, by subject
	pending   []jetstream.PubAckFuture
	conflicts []string // subjects that somebody else has written meanwhile
}

// entry is the last message of a key: a value or a delete marker. The zero entry is a key without one.
// Holding all entries takes no more memory than each node's cache of the bucket.
type entry struct {
	at         time.Time
	sequence   uint64
	value      []byte
	deleted    bool
	restored   bool // a restore has written it
	generation string
	cutoff     string
}

func entryOf(m snapshot.Message) entry {
	parsed, _ := natsproto.ParseHeader(m.Header) // a damaged one has no values
	header := nats.Header(parsed.Map())
	e := entry{
		at:         m.Time,
		sequence:   m.Sequence,
		value:      m.Data,
		deleted:    bytes.Contains(m.Header, []byte(operationHeader)),
		generation: header.Get(kvcache.GenerationHeader),
		cutoff:     header.Get(kvcache.CutoffHeader),
	}
	if nanos, err := strconv.ParseInt(header.Get(writtenHeader), 10, 64); err == nil {
		e.at = time.Unix(0, nanos)
		e.restored = true
	}
	return e
}

func (e entry) exists() bool { return !e.at.IsZero() }

func (e entry) isLive() bool { return e.exists() && !e.deleted }

func (e entry) equal(o entry) bool {
	sameHeaders := e.deleted == o.deleted && e.generation == o.generation && e.cutoff == o.cutoff
	return e.exists() == o.exists() && sameHeaders && bytes.Equal(e.value, o.value)
}

// openBucket reads the bucket's current entries.
func openBucket(ctx context.Context, nc *nats.Conn, stream string) (*bucket, error) {
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(2*maxPendingWrites), jetstream.WithPublishAsyncTimeout(writeTimeout))
	if err != nil {
		return nil, err
	}
	out, in := io.Pipe()
	go func() { // exits when the pipe closes
		_, err := snapshot.TakeBucket(ctx, nc, stream, in)
		in.CloseWithError(err)
	}()
	defer out.Close()
	current := map[string]entry{}
	reader, err := snapshot.NewReader(out)
	if err == nil {
		err = reader.Each(collectEntries(current))
	}
	if err != nil {
		return nil, fmt.Errorf("read the bucket %s: %w", stream, err)
	}
	return &bucket{nc: nc, js: js, stream: stream, current: current}, nil
}

// collectEntries returns a callback that stores the last message of each key in the map.
func collectEntries(all map[string]entry) func(snapshot.Message) error {
	return func(m snapshot.Message) error {
		all[m.Subject] = entryOf(m)
		return nil
	}
}

// countLive returns the number of keys that have a value.
func (b *bucket) countLive() (n int) {
	for _, e := range b.current {
		if e.isLive() {
			n++
		}
	}
	return n
}

// merge writes the saved entries that are missing from the bucket or newer than its own. Later
// writes and deletes are kept, so that a revoked key stays revoked.
func (b *bucket) merge(ctx context.Context, saved map[string]entry) error {
	return b.update(ctx, slices.Collect(maps.Keys(saved)), func(subject string, current entry) (entry, bool) {
		return saved[subject], current.at.Before(saved[subject].at)
	})
}

// update writes what decide returns for each subject, unless its second result is false. If the entry
// changes meanwhile, it decides again, so that it undoes no removal.
func (b *bucket) update(ctx context.Context, subjects []string, decide func(subject string, current entry) (entry, bool)) error {
	for round := 0; len(subjects) > 0; round++ {
		if round == maxWriteRounds {
			return fmt.Errorf("write to the bucket %s: %w", b.stream, kvcache.ErrConflict)
		}
		for _, subject := range subjects {
			if next, changes := decide(subject, b.current[subject]); changes {
				if err := b.write(ctx, subject, next); err != nil {
					return err
				}
			}
		}
		if err := b.waitPending(ctx, 0); err != nil {
			return err
		}
		subjects = b.conflicts
		b.conflicts = nil
		for _, subject := range subjects {
			if err := b.reload(ctx, subject); err != nil {
				return fmt.Errorf("read the bucket %s: %w", b.stream, err)
			}
		}
	}
	return nil
}

// reload reads one entry from the leader.
func (b *bucket) reload(ctx context.Context, subject string) error {
	request, _ := json.Marshal(map[string]string{"last_by_subj": subject}) // it always encodes
	reply, err := leader.Request(ctx, b.nc, "$JS.API.STREAM.MSG.GET."+b.stream, request)
	if e, ok := errors.AsType[*status.Error](err); ok && e.ErrCode == int(jetstream.JSErrCodeMessageNotFound) {
		delete(b.current, subject)
		return nil
	}
	if err != nil {
		return err
	}
	var stored struct{ Message leader.Message }
	if err := json.Unmarshal(reply, &stored); err != nil {
		return err
	}
	m := stored.Message
	b.current[subject] = entryOf(snapshot.Message{Sequence: m.Sequence, Time: m.Time, Header: m.Header, Data: m.Data})
	return nil
}

func (b *bucket) write(ctx context.Context, subject string, e entry) error {
	if !strings.HasPrefix(subject, "$KV."+strings.TrimPrefix(b.stream, "KV_")+".") {
		return fmt.Errorf("%w: %.80q is not a valid key for the bucket %s", ErrCorrupt, subject, b.stream)
	}
	m := nats.NewMsg(subject)
	m.Data = e.value
	m.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(b.current[subject].sequence, 10))
	m.Header.Set(writtenHeader, strconv.FormatInt(e.at.UnixNano(), 10))
	if e.deleted {
		m.Header.Set(operationHeader, deleteOperation)
	}
	if e.generation != "" {
		m.Header.Set(kvcache.GenerationHeader, e.generation)
	}
	if e.cutoff != "" {
		m.Header.Set(kvcache.CutoffHeader, e.cutoff)
	}
	if err := b.waitPending(ctx, maxPendingWrites-1); err != nil {
		return err
	}
	ack, err := b.js.PublishMsgAsync(m)
	if err != nil {
		return fmt.Errorf("write to the bucket %s: %w", b.stream, err)
	}
	b.pending = append(b.pending, ack)
	return nil
}

// waitPending waits until at most maxPending writes are unacknowledged.
func (b *bucket) waitPending(ctx context.Context, maxPending int) error {
	var errs []error
	for len(b.pending) > maxPending {
		select {
		case <-b.pending[0].Ok():
		case err := <-b.pending[0].Err():
			if kvcache.IsConflict(err) {
				b.conflicts = append(b.conflicts, b.pending[0].Msg().Subject)
				break
			}
			errs = append(errs, fmt.Errorf("write to the bucket %s: %w", b.stream, err))
			maxPending = 0 // after an error, wait for all pending writes
		case <-ctx.Done():
			return ctx.Err()
		}
		b.pending = b.pending[1:]
	}
	return errors.Join(errs...)
}
