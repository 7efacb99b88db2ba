package backup

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	runjournal "github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// hasRuns reports whether RUNS holds anything. A backup omits the stream otherwise, so that
// releases without runs can restore it.
func (c conns) hasRuns(ctx context.Context) (bool, error) {
	info, err := snapshot.StreamInfo(ctx, c.state, engine.StreamRuns)
	if errors.Is(err, jetstream.ErrStreamNotFound) { // the data nodes run an older version
		return false, nil
	}
	return err == nil && info.State.Msgs > 0, err
}

// restoreStatuses replaces STATUS while RUNS is closed. RUNS stays closed until restoreRuns has
// replaced it too. Runs have no owner during that time, so no in-memory state can leak into the
// restored streams.
func (r *restorer) restoreStatuses(ctx context.Context, s Stream) error {
	stale, err := r.conns.hasRuns(ctx)
	if err != nil {
		return err
	}
	if !stale && r.file.entry(engine.StreamRuns).Name == "" {
		return r.replaceStatusStream(ctx, s)
	}
	r.onReplacing(engine.StreamRuns)
	defer r.onReplacing("")
	if r.closedRuns, err = beginSwap(ctx, r.conns.state, engine.StreamRuns, r.dir); err != nil {
		return err
	}
	if r.unloadRuns != nil {
		r.unloadRuns()
	}
	if err := r.replaceStatusStream(ctx, s); err != nil {
		return errors.Join(err, r.closedRuns.reopen(ctx), r.closedRuns.End())
	}
	return nil
}

// restoreRuns replaces RUNS with the stream in the file, or empties it if the file has none.
func (r *restorer) restoreRuns(ctx context.Context, s Stream) error {
	if r.closedRuns == nil {
		return nil
	}
	r.onReplacing(engine.StreamRuns)
	defer r.onReplacing("")
	return errors.Join(r.putRuns(ctx, r.closedRuns, s), r.closedRuns.End())
}

func (r *restorer) putRuns(ctx context.Context, sw *swap, s Stream) error {
	if s.Name == "" {
		empty := snapshot.State{First: sw.State.Last + 1, Last: sw.State.Last}
		return sw.Put(ctx, "", empty, func(*snapshot.Writer) error { return nil })
	}
	state, err := r.stateOf(s.Name)
	if err != nil {
		return errors.Join(err, sw.reopen(ctx))
	}
	return sw.Put(ctx, "", state, func(w *snapshot.Writer) error {
		return runjournal.Restore(func(f func(snapshot.Message) error) error { return r.each(s.Name, f) }, r.keepRunsOpen, w.Write)
	})
}
