package externalstream

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

const (
	// refreshInterval is how soon a change of the stream's subjects, or a paused consumer, is noticed.
	refreshInterval = 2 * time.Second
	// restoreInterval is how soon a restore is noticed while no messages arrive.
	restoreInterval = 500 * time.Millisecond
)

// session reads the stream until the first error. The next one begins at the stored bookmark.
type session struct {
	*Reader
	remote    remote
	store     Store
	stream    *jetstream.StreamInfo // at the start
	writer    *writer
	bookmarks *bookmarkStore
	bookmark  bookmark
	lookups   chan lookupResult
	tasks     sync.WaitGroup
}

func (r *Reader) read(ctx context.Context, link Link) error {
	ctx, stop := context.WithCancelCause(ctx)
	s := &session{Reader: r, remote: r.remoteOn(link.Conn), store: r.deps.Store(), lookups: make(chan lookupResult)}
	defer s.tasks.Wait()
	defer stop(nil)
	s.bookmarks = &bookmarkStore{store: s.store, onReplaced: stop}
	s.writer = &writer{Deps: r.deps, Link: link, duplicates: duplicates{history: s.store}, confirm: s.bookmarks.confirm, burst: 1}
	info, err := s.open(ctx)
	if err == nil {
		err = s.consume(ctx, info)
	} else {
		r.progress.reset() // runs must still time out
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// open returns the consumer's state, once this server's data has what the consumer has passed.
func (s *session) open(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	var isRestored, isNew bool
	err := s.writer.retry(ctx, func() (err error) {
		isRestored, isNew, err = s.loadBookmark(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	stream, err := s.remote.findStream(ctx)
	if err != nil {
		return nil, err
	}
	s.stream = stream.CachedInfo()
	if !mayHold(s.stream.Config, s.opts.Prefix.Subjects()) {
		return nil, fmt.Errorf("its subjects %v do not include %s: set external_nats.stream_prefix", s.stream.Config.Subjects, s.opts.Prefix.Subjects())
	}
	info, err := openDurable(ctx, stream, s.opts, s.firstUnread)
	if err != nil {
		return nil, err
	}
	s.warnOfLimits(limitsThatLose(s.stream.Config, info.Config))
	mayRepeat := isRestored || isNew || s.bookmark.ReplayTo > 0
	if err := s.reconcile(ctx, info, isRestored, isNew); err != nil {
		return nil, err
	}
	if err := s.save(ctx); err != nil { // a former reader can no longer move it
		return nil, err
	}
	s.writer.duplicates.checkNext(uint64(info.NumAckPending) + ingest.MaxBurst)
	if info.Delivered.Consumer == 0 && mayRepeat { // it may replace one that was deleted
		s.writer.duplicates.checkNext(info.NumPending)
	}
	for c, d := range s.bookmark.Waiting {
		s.scheduleLookup(ctx, c, d)
	}
	s.writer.OnState(nil)
	if s.bookmark.ReplayTo == 0 {
		return info, nil
	}
	if err := s.replay(ctx); err != nil {
		return nil, err
	}
	return openDurable(ctx, stream, s.opts, s.firstUnread)
}

// consume applies one batch after another. An error of the consumer does not interrupt a batch.
func (s *session) consume(ctx context.Context, info *jetstream.ConsumerInfo) error {
	pulling, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s.progress.begin(acknowledgedUpTo(info), info.NumAckPending > 0 || info.NumPending > 0)
	source := consume(pulling, &s.tasks, s.remote, info, fail)
	s.tasks.Go(func() {
		for pause.For(pulling.Done(), refreshInterval) {
			s.refresh(pulling)
		}
	})
	s.tasks.Go(func() {
		for pause.For(pulling.Done(), restoreInterval) {
			_ = s.bookmarks.confirm(pulling) // it ends the session after a restore
		}
	})
	if err := source.awaitRedeliveries(pulling); err != nil {
		return err
	}
	for pulling.Err() == nil {
		if err := s.step(ctx, pulling.Done(), source); err != nil {
			return err
		}
		if err := s.relieve(ctx, source); err != nil {
			return err
		}
	}
	return context.Cause(pulling)
}

// step applies a batch, and handles a lookup if one has ended. It waits if there is neither.
func (s *session) step(ctx context.Context, done <-chan struct{}, source *consumer) error {
	var batch []*message
	var arrivals <-chan *message
	if len(s.bookmark.Waiting) < maxWaiting {
		batch = source.next()
		arrivals = source.arrivals
	}
	if len(batch) == 0 {
		select {
		case m := <-arrivals:
			source.accept(m)
		case result := <-s.lookups:
			return s.handleLookup(ctx, result)
		case <-done:
		}
		return nil
	}
	if err := s.advance(ctx, batch); err != nil {
		return err
	}
	source.pass(batch)
	s.progress.reach(source.passedUpTo())
	if source.isIdle() {
		s.progress.setOldest(time.Time{})
	}
	select {
	case result := <-s.lookups:
		return s.handleLookup(ctx, result)
	default:
		return nil
	}
}

// advance applies the messages of a batch that follow the bookmark, and moves it past them.
func (s *session) advance(ctx context.Context, batch []*message) error {
	s.progress.setOldest(batch[0].publishedAt)
	unread := make([]*message, 0, len(batch))
	for _, m := range batch {
		if s.bookmark.Position.covers(m.position) {
			continue
		}
		if d := s.bookmark.Waiting[m.conversation]; d != nil {
			s.holdBack(m, d)
		}
		unread = append(unread, m)
	}
	last := batch[len(batch)-1].position
	if s.bookmark.Position.covers(last) {
		return nil
	}
	if err := s.apply(ctx, unread); err != nil {
		return err
	}
	s.noteDeferred(ctx, unread)
	s.bookmark.Position = last
	s.bookmark.Delivery = batch[len(batch)-1].delivery
	return s.save(ctx)
}

func (s *session) apply(ctx context.Context, batch []*message) error {
	if err := s.writer.apply(ctx, batch); err != nil {
		return err
	}
	for _, m := range batch {
		if !m.isDeferred && !m.isDirect() {
			s.received.Add(1)
		}
		if m.rejected != nil {
			s.rejected.Add(1)
		}
	}
	return nil
}

// save retries until the bookmark is stored, or ctx ends.
func (s *session) save(ctx context.Context) error {
	if err := s.writer.retry(ctx, func() error { return s.bookmarks.save(ctx, s.bookmark) }); err != nil {
		return err
	}
	s.progress.setWaiting(s.bookmark.Waiting)
	return nil
}

// refresh notices a change of the stream's subjects, unread messages that are not delivered, and those
// that were purged or have expired. The consumer reports a lasting failure.
func (s *session) refresh(ctx context.Context) {
	passed := s.progress.passed()
	stream, err := s.remote.findStream(ctx)
	if err != nil {
		return
	}
	if stream.CachedInfo().State.LastSeq <= passed && s.Lag() == 0 {
		return
	}
	info, err := s.remote.findConsumer(ctx)
	if err != nil {
		return
	}
	if !hasUnread(info, passed) {
		s.progress.setOldestAt(passed, time.Time{})
		return
	}
	if s.progress.passed() != passed { // the batches report the lag
		return
	}
	if s.remote.mayCrossLeaf() { // the previous refresh has found nothing unread, unless there is a lag
		s.progress.setOldestAt(passed, time.Now().Add(-cmp.Or(s.Lag(), refreshInterval)))
		return
	}
	if next, err := s.remote.fetch(ctx, query{Seq: passed + 1, Next: s.opts.Prefix.Subjects()}); err == nil && next != nil {
		s.progress.setOldestAt(passed, next.publishedAt)
	}
}
