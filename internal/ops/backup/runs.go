package backup

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	runjournal "github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// hasRuns reports whether RUNS holds anything. A backup omits the stream otherwise.
func (c conns) hasRuns(ctx context.Context) (bool, error) {
	info, err := snapshot.StreamInfo(ctx, c.state, engine.StreamRuns)
	return err == nil && info.State.Msgs > 0, err
}

// hasMoreThanBookmark ignores the position in an external stream, which a new server has at once.
func (c conns) hasMoreThanBookmark(ctx context.Context) (bool, error) {
	if found, err := c.hasRuns(ctx); !found {
		return false, err
	}
	request, _ := json.Marshal(map[string]string{"subjects_filter": runjournal.BookmarkSubject}) // it always encodes
	reply, err := leader.Request(ctx, c.state, "$JS.API.STREAM.INFO."+engine.StreamRuns, request)
	var info jetstream.StreamInfo
	if err == nil {
		err = json.Unmarshal(reply, &info)
	}
	return info.State.Msgs > info.State.Subjects[runjournal.BookmarkSubject], err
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
	pause.For(ctx.Done(), 2*ingest.BookmarkValidity) // the reader of an external stream stops
	if err := r.replaceStatusStream(ctx, s); err != nil {
		return errors.Join(err, r.closedRuns.reopen(ctx), r.closedRuns.End())
	}
	return nil
}

// restoreRuns replaces RUNS with the stream in the file, if it has one, and the server's tombstones.
func (r *restorer) restoreRuns(ctx context.Context, s Stream) (err error) {
	if r.closedRuns == nil && !r.hasExternalStatuses {
		return nil
	}
	r.onReplacing(engine.StreamRuns)
	defer r.onReplacing("")
	if r.closedRuns == nil {
		if r.closedRuns, err = beginSwap(ctx, r.conns.state, engine.StreamRuns, r.dir); err != nil {
			return err
		}
	}
	return errors.Join(r.putRuns(ctx, r.closedRuns, s), r.closedRuns.End())
}

func (r *restorer) putRuns(ctx context.Context, sw *swap, s Stream) error {
	state := snapshot.State{First: sw.State.Last + 1, Last: sw.State.Last}
	var err error
	if s.Name != "" {
		state, err = r.stateOf(s.Name)
	}
	state, each := r.filter.Apply(state, r.eachOf(engine.StreamRuns))
	if err == nil && r.hasExternalStatuses {
		state, each, err = withBookmark(state, each)
	}
	if err != nil {
		return errors.Join(err, sw.reopen(ctx))
	}
	return sw.Put(ctx, nil, state, func(w *snapshot.Writer) error { return runjournal.Restore(each, r.keepRunsOpen, w.Write) })
}

// withBookmark adds an empty bookmark to a backup of release 0.7, which has none. It tells the reader of the
// external stream that there was a restore.
func withBookmark(state snapshot.State, each runjournal.Each) (snapshot.State, runjournal.Each, error) {
	var hasBookmark bool
	err := each(func(m snapshot.Message) error {
		hasBookmark = hasBookmark || m.Subject == runjournal.BookmarkSubject
		return nil
	})
	if err != nil || hasBookmark {
		return state, each, err
	}
	state, each = snapshot.Append(state, each, snapshot.Message{Subject: runjournal.BookmarkSubject})
	return state, each, nil
}
