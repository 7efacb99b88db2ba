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

	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// A bucket is not replaced: its entries are written, one by one, as everybody writes them.
// So whoever watches it, on whichever node, sees each change and never an empty bucket, in
// which nobody would see any conversation.

const (
	// writing is how many writes are under way at once.
	maxPendingWrites = 512
	// writeTimeout is how long one may take.
	writeTimeout = 10 * time.Second

	operationHeader = "KV-Operation" // of the key-value convention (NATS ADR-8)
	deleteOperation = "DEL"
)

// bucket writes entries into one.
type bucket struct {
	nc      *nats.Conn
	js      jetstream.JetStream
	stream  string
	current map[string]entry // what it has, by subject
	pending []jetstream.PubAckFuture
	written int
}

// entry is the last message of a key: a value, or the mark of its deletion. It is as large
// as what every node has in memory of the bucket anyway.
type entry struct {
	at     time.Time
	header []byte
	value  []byte
}

func (e entry) deleted() bool { return bytes.Contains(e.header, []byte(operationHeader)) }

func (e entry) equal(o entry) bool {
	return e.deleted() == o.deleted() && bytes.Equal(e.value, o.value)
}

// openBucket reads what the bucket has.
func openBucket(ctx context.Context, nc *nats.Conn, stream string) (*bucket, error) {
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(2*maxPendingWrites), jetstream.WithPublishAsyncTimeout(writeTimeout))
	if err != nil {
		return nil, err
	}
	out, in := io.Pipe()
	go func() { // ends with the pipe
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

// intoEntries returns what puts messages of a bucket into the map: the last one of each key.
func collectEntries(all map[string]entry) func(snapshot.Message) error {
	return func(m snapshot.Message) error {
		all[m.Subject] = entry{m.Time, m.Header, m.Data}
		return nil
	}
}

// live is how many keys have a value.
func (b *bucket) countLive() (n int) {
	for _, e := range b.current {
		if !e.deleted() {
			n++
		}
	}
	return n
}

// add writes what the bucket does not have, or has from before. What was written or deleted
// since stays as it is: a key that was ended must not open a door again.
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

// become writes and deletes until the bucket has what was saved, and nothing else.
func (b *bucket) overwrite(ctx context.Context, saved map[string]entry) error {
	for subject, e := range saved {
		if current, ok := b.current[subject]; ok && current.equal(e) {
			continue
		}
		if err := b.write(ctx, subject, e); err != nil {
			return err
		}
	}
	for subject, current := range b.current {
		if _, ok := saved[subject]; ok || current.deleted() {
			continue
		}
		if err := b.write(ctx, subject, entry{header: []byte(operationHeader)}); err != nil {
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
	// Other headers say on which revision it was decided, which counts no more.
	if e.deleted() {
		m.Header.Set(operationHeader, deleteOperation)
	}
	if err := b.waitPending(ctx, maxPendingWrites-1); err != nil {
		return err
	}
	ack, err := b.js.PublishMsgAsync(m)
	if err != nil {
		return fmt.Errorf("write to the bucket %s: %w", b.stream, err)
	}
	b.pending, b.written = append(b.pending, ack), b.written+1
	return nil
}

// land waits until at most that many writes are under way.
func (b *bucket) waitPending(ctx context.Context, maxPending int) error {
	var errs []error
	for len(b.pending) > maxPending {
		select {
		case <-b.pending[0].Ok():
		case err := <-b.pending[0].Err():
			errs = append(errs, fmt.Errorf("write to the bucket %s: %w", b.stream, err))
			maxPending = 0 // nothing is under way behind an error
		case <-ctx.Done():
			return ctx.Err()
		}
		b.pending = b.pending[1:]
	}
	return errors.Join(errs...)
}
