package streams

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// configInterval is how often the stream's limits are read again.
	configInterval = 10 * time.Second
	// readTimeout limits a request for those limits, or for one status.
	readTimeout = 2 * time.Second
	// backfillPause leaves most of a core to other work while the stored statuses are sampled.
	backfillPause = 20 * time.Millisecond
	// fillingPeriod is how far ahead history.NoteEarlyRemoval is set while the store is filling.
	fillingPeriod = time.Hour
)

// watcher is the Trimmer's work for as long as this node leads one filling stream.
type watcher struct {
	*Trimmer
	shares  shares
	remover *remover

	config   jetstream.StreamConfig
	configAt time.Time
	state    server.StreamState
	isFull   bool // the limit has removed statuses since the store was last relieved
	isBusy   bool // the last look found a flood, or work left to do

	newest    sampler
	backfill  *backfill // nil once the ledger is complete
	unplanned int64     // bytes that were sampled since the last plan
	debt      int64     // bytes that conversations above their share have written, less those that were freed

	cuts map[status.ConversationID]cut // the last of each conversation
	job  chan error                    // receives the result of the remover's job; nil if it has none
	jobs sync.WaitGroup
}

// backfill samples the statuses that were stored before the watcher began. Until it is complete, only what a
// conversation has written since counts against it.
type backfill struct {
	sampler
	ledger ledger
	last   uint64
	nextAt time.Time
}

// watch returns when the stream has emptied, or when this node no longer leads it.
func (t *Trimmer) watch(ctx context.Context, store server.StreamStore) error {
	reads, err := t.opts.ConnectReader()
	if err != nil {
		return err
	}
	defer reads.Close()
	manager, err := t.opts.ConnectManager()
	if err != nil {
		return err
	}
	defer manager.Close()
	js, err := jetstream.New(manager)
	if err != nil {
		return err
	}
	w := &watcher{
		Trimmer: t,
		shares:  shares{store: store, ledger: ledger{}, share: noShare, firsts: map[status.ConversationID]uint64{}},
		remover: &remover{trimmer: t, store: store, manager: js},
		cuts:    map[status.ConversationID]cut{},
	}
	store.FastState(&w.state)
	w.newest = sampler{reads, w.state.LastSeq}
	w.backfill = &backfill{sampler: sampler{reads, max(w.state.FirstSeq, 1) - 1}, ledger: ledger{}, last: w.state.LastSeq}
	ctx, cancel := context.WithCancel(ctx)
	defer w.jobs.Wait()
	defer cancel()
	return w.run(ctx)
}

func (w *watcher) run(ctx context.Context) error {
	for !w.remover.isReplaced() && history.IsFilling(2*w.state.Bytes, w.opts.MaxBytes) {
		w.allowTurns(0)
		if err := w.look(ctx); err != nil {
			return err
		}
		interval := idleInterval
		if w.isBusy {
			interval = busyInterval
		}
		if !w.sleep(interval) {
			break
		}
	}
	return nil
}

func (w *watcher) budget() budget { return budget(w.config.MaxBytes) }

func (w *watcher) meanBytes() int64 { return max(1, int64(w.state.Bytes/max(w.state.Msgs, 1))) }

func (w *watcher) look(ctx context.Context) error {
	if err := w.collectJob(); err != nil {
		return err
	}
	if err := w.readConfig(ctx); err != nil {
		return err
	}
	w.readState()
	if w.job != nil && w.shares.share == noShare && int64(w.state.Bytes) > w.budget().nearlyFull() {
		w.shares.share = w.budget().minShare() // the plan has to wait for the job, but a flood must not run ahead
	}
	sampled, err := w.sample(ctx)
	if err != nil {
		return err
	}
	if w.job == nil && w.unplanned >= w.config.MaxBytes/200 {
		w.plan(ctx)
	}
	w.debt = max(0, w.debt-w.remover.freedBytes.Swap(0))
	w.isBehind.Store(w.job != nil && (w.debt > w.budget().maxDebt() || w.isOverdrawn()))
	w.holdOthers(w.isBehind.Load())
	w.isBusy = w.job != nil || w.backfill != nil || sampled > w.budget().headroom()/10
	return nil
}

// isOverdrawn reports whether the store has used more of its headroom than a debt may, as when a new leader
// inherits unfinished cuts. A full store has no headroom to protect.
func (w *watcher) isOverdrawn() bool {
	return !w.isFull && int64(w.state.Bytes) > w.budget().nearlyFull()+w.budget().maxDebt()
}

// readConfig also takes over the cuts of earlier leaders, and keeps the note of early removals ahead.
func (w *watcher) readConfig(ctx context.Context) error {
	if w.job != nil || time.Since(w.configAt) < configInterval {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	info, err := Current(limited, w.remover.manager, statusStream)
	if err != nil {
		return err
	}
	w.config = info.Config
	w.configAt = time.Now()
	marks := history.TrimsOf(info.Created, info.Config.Metadata)
	var inherited []cut
	for c, mark := range marks {
		if mark.Oldest > max(w.cuts[c].mark.Oldest, info.State.FirstSeq) {
			w.cuts[c] = cut{c, mark, w.meanBytes()}
			inherited = append(inherited, w.cuts[c])
		}
	}
	maps.DeleteFunc(w.cuts, func(_ status.ConversationID, c cut) bool { return c.mark.Oldest <= info.State.FirstSeq })
	// Another node may have updated the stream at the same moment.
	lacksMark := slices.ContainsFunc(w.allCuts(), func(c cut) bool { return marks[c.conversation].Oldest < c.mark.Oldest })
	isNoteDue := time.Until(history.EarlyRemovalUntil(info.Config.Metadata)) < fillingPeriod/2
	switch {
	case lacksMark || len(inherited) > 0:
		w.startCuts(ctx, inherited)
	case isNoteDue && history.IsFilling(info.State.Bytes, info.Config.MaxBytes):
		w.startJob(func() error {
			return w.remover.updateMetadata(ctx, func(info *jetstream.StreamInfo) {
				history.NoteEarlyRemoval(info.Config.Metadata, time.Now().Add(fillingPeriod))
			})
		})
	}
	return nil
}

func (w *watcher) allCuts() []cut { return slices.Collect(maps.Values(w.cuts)) }

// readState also counts what the limit has removed since the last look.
func (w *watcher) readState() {
	before := w.state
	w.shares.store.FastState(&w.state)
	isAtLimit := history.IsAtLimit(max(before.Bytes, w.state.Bytes), w.config.MaxBytes)
	isEarly := time.Since(w.state.FirstTime) < w.config.MaxAge-w.config.MaxAge/100
	removed := min(w.state.FirstSeq-before.FirstSeq, before.Msgs+w.state.LastSeq-before.LastSeq-w.state.Msgs)
	w.isFull = w.isFull && int64(w.state.Bytes) > w.budget().nearlyFull()
	if !isAtLimit || !isEarly || removed == 0 {
		return
	}
	w.isFull = true
	w.oldest.Add(removed)
	if isWarningDue(&w.limitLoggedAt) {
		w.opts.Logger.Warn("retention.max_bytes is shortening the history; raise it to keep statuses for retention.max_age",
			"max_bytes", w.config.MaxBytes, "max_age", w.config.MaxAge, "kept_for", time.Since(w.state.FirstTime).Round(time.Second))
	}
}

// sample returns the bytes of new statuses.
func (w *watcher) sample(ctx context.Context) (bytes int64, err error) {
	stride := strideFor(w.config.MaxBytes, w.meanBytes())
	for err == nil && !w.newest.isDone(stride, w.state.LastSeq) {
		err = w.newest.step(ctx, stride, w.state.LastSeq, func(c status.ConversationID, s sample) {
			bytes += s.bytes
			if w.shares.ledger.add(c, s) > w.shares.share {
				w.debt += s.bytes
			}
		})
	}
	w.unplanned += bytes
	b := w.backfill
	if err != nil || b == nil || time.Now().Before(b.nextAt) {
		return bytes, err
	}
	err = b.step(ctx, stride, b.last, func(c status.ConversationID, s sample) { b.ledger.add(c, s) })
	b.nextAt = time.Now().Add(backfillPause)
	if b.isDone(stride, b.last) {
		w.completeLedger()
	}
	return bytes, err
}

func (w *watcher) completeLedger() {
	all := w.backfill.ledger
	for c, h := range all {
		h.dropBefore(w.cuts[c].mark.Oldest)
	}
	all.addAll(w.shares.ledger)
	w.shares.ledger = all
	w.backfill = nil
	w.unplanned = w.config.MaxBytes
}

func (w *watcher) plan(ctx context.Context) {
	w.unplanned = 0
	cuts := w.shares.plan(w.budget(), &w.state)
	if len(cuts) == 0 {
		w.debt = 0
		return
	}
	for _, c := range cuts {
		if _, isKnown := w.cuts[c.conversation]; !isKnown {
			w.opts.Logger.Warn("the store of statuses is nearly full; trimming a conversation that exceeds its share of retention.max_bytes",
				"conversation", string(c.conversation), "share_bytes", w.shares.share)
		}
		w.cuts[c.conversation] = c
	}
	w.startCuts(ctx, cuts)
}

func (w *watcher) startCuts(ctx context.Context, cuts []cut) {
	all := w.allCuts()
	w.startJob(func() error {
		if err := w.remover.mark(ctx, all); err != nil {
			return err
		}
		return w.remover.remove(ctx, cuts)
	})
}

func (w *watcher) startJob(job func() error) {
	result := make(chan error, 1)
	w.job = result
	w.jobs.Go(func() {
		result <- job()
		pause.Wake(w.wake)
	})
}

// collectJob returns the result of a job that has ended. The store may need the next one at once.
func (w *watcher) collectJob() error {
	select {
	case err := <-w.job:
		w.job = nil
		w.unplanned = w.config.MaxBytes
		return err
	default:
		return nil
	}
}
