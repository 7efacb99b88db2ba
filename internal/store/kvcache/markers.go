package kvcache

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// Marker is the delete marker of a key.
type Marker struct {
	Key      string
	Revision uint64
	Stored   time.Time
}

// Markers is the part of a Bucket that removes old delete markers. No watch reports their removal, so
// every node must call it (ADR 0063).
type Markers interface {
	MarkersBefore(time.Time) []Marker
	RemoveMarker(context.Context, Marker) error
	ForgetIfRemoved(context.Context, Marker) error
}

// MarkersBefore returns the view's markers that were stored before a time.
func (b *Bucket[T]) MarkersBefore(limit time.Time) (old []Marker) {
	before := limit.UnixNano()
	b.view.mu.RLock()
	defer b.view.mu.RUnlock()
	for key, e := range b.view.table.entries {
		if e.State == Absent && e.storedNanos != 0 && e.storedNanos < before {
			old = append(old, Marker{key, e.Revision, time.Unix(0, e.storedNanos)})
		}
	}
	return old
}

// RemoveMarker removes a marker from the stream and the view, without calling the listeners. A later
// write of its key stays. It needs a purge, because a bucket forbids the deletion of a message.
func (b *Bucket[T]) RemoveMarker(ctx context.Context, m Marker) error {
	if err := b.checkWritable(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.WriteTimeout)
	defer cancel()
	request, err := json.Marshal(jetstream.StreamPurgeRequest{Subject: b.prefix + m.Key, Sequence: m.Revision + 1})
	if err != nil {
		return err
	}
	// leader.Request would allocate a subscription's queue for each marker.
	_, err = leader.RetryDuringElection(ctx, ackTimeout, func(ctx context.Context) (leader.Message, error) {
		reply, err := b.nc.RequestWithContext(ctx, "$JS.API.STREAM.PURGE."+b.stream, request)
		if err != nil {
			return leader.Message{}, err
		}
		return leader.ParseMessage(reply.Data) // only its error matters
	})
	if err != nil {
		return fmt.Errorf("purge a marker of bucket %s: %w", b.name, err)
	}
	b.view.forget(m)
	return nil
}

// ForgetIfRemoved removes a marker from the view if another node has removed it from the stream.
func (b *Bucket[T]) ForgetIfRemoved(ctx context.Context, m Marker) error {
	if b.leader == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.WriteTimeout)
	defer cancel()
	stored, err := b.leader.last(ctx, b.prefix+m.Key)
	if err == nil && stored.Sequence == 0 {
		b.view.forget(m)
	}
	return err
}

func (v *view[T]) forget(m Marker) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := v.table
	if t.get(m.Key).Revision != m.Revision {
		return
	}
	delete(t.entries, m.Key)
	t.forgotten++
	if t.forgotten > len(t.entries) { // a map never shrinks, and neither does its clone
		t.entries = maps.Collect(maps.All(t.entries))
		t.forgotten = 0
	}
}
