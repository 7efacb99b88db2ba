package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// Buckets are restored with ordinary per-entry writes instead of being replaced. Watchers on
// every node then see each change, and never an empty bucket, which would deny all access to
// conversations.

const (
	// maxPendingWrites limits the unacknowledged writes.
	maxPendingWrites = 512
	// writeTimeout limits each write.
	writeTimeout = 10 * time.Second

	operationHeader = "KV-Operation" // defined by the key-value specification (NATS ADR-8)
	deleteOperation = "DEL"
)

// bucket restores entries into a key-value bucket.
type bucket struct {
	nc      *nats.Conn
	js      jetstream.JetStream
	stream  string
	current map[string]entry // existing entries, by subject
	pending []jetstream.PubAckFuture
	written int
}

// entry is the last message of a key: a value or a delete marker. Holding all entries takes no
// more memory than each node's cache of the bucket.
type entry struct {
	at     time.Time
	header []byte
	value  []byte

	deletedUntil time.Time // if set, it is added to the cutoff
}

func (e entry) deleted() bool { return bytes.Contains(e.header, []byte(operationHeader)) }

func (e entry) generation() string { return e.headerValue(kvcache.GenerationHeader) }

func (e entry) cutoff() string {
	stored := e.headerValue(kvcache.CutoffHeader)
	if e.deletedUntil.IsZero() {
		return stored
	}
	return cutoff.WithDeletedUntil(stored, e.deletedUntil)
}

// replacing returns a saved entry that remembers a later deletion of its id. An external stream must not
// bring back the deleted messages, nor give those of the id's next conversation to the restored one.
func (e entry) replacing(current entry) entry {
	deletedUntil := cutoff.DeletedUntil(current.cutoff())
	switch {
	case deletedUntil.Unix() <= 0 || !deletedUntil.After(cutoff.DeletedUntil(e.cutoff())):
	case !e.deleted() && e.generation() != current.generation():
		e.deletedUntil = time.Now()
	default:
		e.deletedUntil = deletedUntil
	}
	return e
}

func (e entry) headerValue(name string) string {
	header, _ := natsproto.ParseHeader(e.header) // a damaged one has no values
	return nats.Header(header.Map()).Get(name)
}

func (e entry) equal(o entry) bool {
	return e.deleted() == o.deleted() && bytes.Equal(e.value, o.value) && e.generation() == o.generation() && e.cutoff() == o.cutoff()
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
		all[m.Subject] = entry{at: m.Time, header: m.Header, value: m.Data}
		return nil
	}
}

// countLive returns the number of keys that have a value.
func (b *bucket) countLive() (n int) {
	for _, e := range b.current {
		if !e.deleted() {
			n++
		}
	}
	return n
}

// merge writes the saved entries that are missing from the bucket or newer than its own. Later
// writes and deletes are kept, so that a revoked key stays revoked.
func (b *bucket) merge(ctx context.Context, saved map[string]entry) error {
	for subject, e := range saved {
		if current, ok := b.current[subject]; ok && !current.at.Before(e.at) {
			continue
		}
		if err := b.write(ctx, subject, e); err != nil {
			return err
		}
	}
	return b.waitPending(ctx, 0)
}

// overwrite writes and deletes entries until the bucket holds exactly the saved ones.
func (b *bucket) overwrite(ctx context.Context, saved map[string]entry) error {
	for subject, e := range saved {
		current, ok := b.current[subject]
		e = e.replacing(current)
		if ok && current.equal(e) {
			continue
		}
		if err := b.write(ctx, subject, e); err != nil {
			return err
		}
	}
	for subject, current := range b.current {
		if _, ok := saved[subject]; ok {
			continue
		}
		// With an external directory, the cutoff of a later deletion would hide restored statuses.
		if current.deleted() && current.cutoff() == "" {
			continue
		}
		if err := b.write(ctx, subject, entry{header: []byte(operationHeader)}.replacing(current)); err != nil {
			return err
		}
	}
	return b.waitPending(ctx, 0)
}

func (b *bucket) write(ctx context.Context, subject string, e entry) error {
	if !strings.HasPrefix(subject, "$KV."+strings.TrimPrefix(b.stream, "KV_")+".") {
		return fmt.Errorf("%w: %.80q is not a valid key for the bucket %s", ErrCorrupt, subject, b.stream)
	}
	m := nats.NewMsg(subject)
	m.Data = e.value
	// Drop the other headers, which name an expected revision that no longer applies.
	if e.deleted() {
		m.Header.Set(operationHeader, deleteOperation)
	}
	if generation := e.generation(); generation != "" {
		m.Header.Set(kvcache.GenerationHeader, generation)
	}
	if cutoff := e.cutoff(); cutoff != "" {
		m.Header.Set(kvcache.CutoffHeader, cutoff)
	}
	if err := b.waitPending(ctx, maxPendingWrites-1); err != nil {
		return err
	}
	ack, err := b.js.PublishMsgAsync(m)
	if err != nil {
		return fmt.Errorf("write to the bucket %s: %w", b.stream, err)
	}
	b.pending = append(b.pending, ack)
	b.written++
	return nil
}

// waitPending waits until at most maxPending writes are unacknowledged.
func (b *bucket) waitPending(ctx context.Context, maxPending int) error {
	var errs []error
	for len(b.pending) > maxPending {
		select {
		case <-b.pending[0].Ok():
		case err := <-b.pending[0].Err():
			errs = append(errs, fmt.Errorf("write to the bucket %s: %w", b.stream, err))
			maxPending = 0 // after an error, wait for all pending writes
		case <-ctx.Done():
			return ctx.Err()
		}
		b.pending = b.pending[1:]
	}
	return errors.Join(errs...)
}
