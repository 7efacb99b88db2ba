package backup

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// hasRuns reports whether RUNS holds anything. A backup omits the stream otherwise, so that
// releases without runs can restore it.
func (c conns) hasRuns(ctx context.Context) (bool, error) {
	info, err := snapshot.Look(ctx, c.state, engine.StreamRuns)
	if errors.Is(err, jetstream.ErrStreamNotFound) { // the nodes that store data are older
		return false, nil
	}
	return err == nil && info.State.Msgs > 0, err
}

// runs replaces RUNS with the file's, or empties it if the file has none.
func (r *restorer) runs(ctx context.Context, s Stream) error {
	if s.Name != "" {
		return r.swapped(ctx, s.Name, func(sw *swap, state snapshot.State) error {
			return sw.Put(ctx, "", state, func(w *snapshot.Writer) error { return r.each(s.Name, w.Write) })
		})
	}
	if stale, err := r.conns.hasRuns(ctx); !stale {
		return err
	}
	return r.swapping(ctx, engine.StreamRuns, func(sw *swap) error {
		empty := snapshot.State{First: sw.State.Last + 1, Last: sw.State.Last}
		return sw.Put(ctx, "", empty, func(*snapshot.Writer) error { return nil })
	})
}
