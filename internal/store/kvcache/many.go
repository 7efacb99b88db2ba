package kvcache

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// editMany is EditMany without the sync. It returns when the view shows all writes.
func (b *Bucket[T]) editMany(ctx context.Context, keys []string, decide func(i int, e *Entry[T]) (Decision[T], error)) []error {
	errs := make([]error, len(keys))
	if err := b.checkWritable(); err != nil {
		for i := range errs {
			errs[i] = err
		}
		return errs
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.WriteTimeout*time.Duration(1+len(keys)/1000))
	defer cancel()
	todo := make([]int, len(keys))
	for i := range todo {
		todo[i] = i
	}
	for len(todo) > 0 {
		var wave []int
		wave, todo = firstOfEachKey(keys, todo)
		b.editWave(ctx, keys, wave, decide, errs)
	}
	return errs
}

// firstOfEachKey splits todo so that the wave has each key at most once. A decision based on
// the view must not be invalidated by another write of the same wave.
func firstOfEachKey(keys []string, todo []int) (wave, rest []int) {
	inWave := make(map[string]bool, len(todo))
	for _, i := range todo {
		if inWave[keys[i]] {
			rest = append(rest, i)
			continue
		}
		inWave[keys[i]] = true
		wave = append(wave, i)
	}
	return wave, rest
}

// pendingWrite is a write that has not been acknowledged yet.
type pendingWrite struct {
	index int
	ack   jetstream.PubAckFuture
}

func (b *Bucket[T]) editWave(ctx context.Context, keys []string, wave []int, decide func(int, *Entry[T]) (Decision[T], error), errs []error) {
	var pending []pendingWrite
	var retry []int
	var revision uint64
	collect := func(f pendingWrite) {
		sequence, err := awaitAck(ctx, f.ack)
		switch {
		case err == nil:
			revision = max(revision, sequence)
		case IsConflict(err), isTransient(err) && ctx.Err() == nil:
			retry = append(retry, f.index)
		default:
			errs[f.index] = unavailable(err)
		}
	}
	isCurrent := b.isCurrent(ctx)
	for _, i := range wave {
		if len(pending) >= b.opts.Window {
			collect(pending[0])
			pending = pending[1:]
		}
		e := b.view.get(keys[i])
		decision, err := decide(i, e)
		if err != nil || !decision.Write {
			errs[i] = err
			if !isCurrent {
				retry = append(retry, i)
			}
			continue
		}
		ack, err := b.send(ctx, keys[i], e, decision)
		if err != nil {
			errs[i] = unavailable(err)
			continue
		}
		pending = append(pending, pendingWrite{i, ack})
	}
	for _, f := range pending {
		collect(f)
	}
	// The view may have been stale, or the stream had no leader. Retry these one by one.
	for _, i := range retry {
		_, errs[i] = b.edit(ctx, keys[i], func(e *Entry[T]) (Decision[T], error) { return decide(i, e) })
	}
	if err := b.awaitVisible(ctx, revision); err != nil {
		for _, i := range wave {
			if errs[i] == nil {
				errs[i] = err
			}
		}
	}
}

func (b *Bucket[T]) send(ctx context.Context, key string, e *Entry[T], decision Decision[T]) (jetstream.PubAckFuture, error) {
	if err := b.codec.ValidateKey(key); err != nil {
		return nil, err
	}
	msg, err := b.message(key, e, decision, e.Revision)
	if err != nil {
		return nil, err
	}
	if err := CheckPermit(ctx); err != nil {
		return nil, err
	}
	return b.js.PublishMsgAsync(msg)
}

func awaitAck(ctx context.Context, ack jetstream.PubAckFuture) (uint64, error) {
	select {
	case a := <-ack.Ok():
		return a.Sequence, nil
	case err := <-ack.Err():
		return 0, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
