package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	runjournal "github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// streamSpec names a stream that backups contain, and the function that restores it. Only RUNS
// may be missing from a file, in which case restore gets a zero Stream.
type streamSpec struct {
	name    string
	restore func(*restorer, context.Context, Stream) error
}

// backupStreams returns the streams in restore order, with access data before content. MARKS is
// omitted, because its positions are outdated by the time of a restore.
func backupStreams() []streamSpec {
	return []streamSpec{
		{engine.BucketStream(engine.BucketRevoked), (*restorer).mergeBucket},
		{engine.BucketStream(engine.BucketKeys), (*restorer).mergeBucket},
		{engine.BucketStream(engine.BucketDirectory), (*restorer).restoreDirectory},
		{engine.StreamAudit, (*restorer).restoreAudit},
		{engine.StreamAuditAdmin, (*restorer).restoreAudit},
		{engine.StreamStatus, (*restorer).restoreStatuses},
		// RUNS follows STATUS because open runs are completed from it, and the old STATUS has
		// later deltas.
		{engine.StreamRuns, (*restorer).restoreRuns},
	}
}

// restorer restores the streams of a backup file.
type restorer struct {
	conns    conns
	dir      string // for copies of replaced streams
	file     *File
	epochKey []byte // signs a new epoch
	report   func(stream string)
	// onReplacing is Deps.OnReplacing.
	onReplacing func(stream string)

	unloadRuns   func() // Deps.UnloadRuns
	keepRunsOpen bool
	closedRuns   *swap // nil unless RUNS is to be replaced

	hasExternalStatuses bool // the file has statuses from an external stream

	directory map[string]entry                  // of the file, by subject
	returns   map[item]bool                     // what the operator brings back, with the steps of runs
	withheld  map[status.ConversationID]Removed // what the directory keeps removed
	filter    *runjournal.Filter                // nil until STATUS is closed
}

// prepare reads what the steps of the restore share, and checks the operator's choices. It changes nothing.
func (r *restorer) prepare(ctx context.Context, bringBack []string) error {
	r.directory = map[string]entry{}
	r.returns = map[item]bool{}
	r.withheld = map[status.ConversationID]Removed{}
	if err := r.each(engine.BucketStream(engine.BucketDirectory), collectEntries(r.directory)); err != nil {
		return err
	}
	return r.chooseReturns(ctx, bringBack)
}

// conns holds a connection to each account that has streams.
type conns struct{ status, state *nats.Conn }

func (c conns) forStream(stream string) *nats.Conn {
	if stream == engine.StreamStatus {
		return c.status
	}
	return c.state
}

// checkStreams rejects a file that has unknown streams or lacks a required one.
func (f *File) checkStreams() error {
	maxStreams := len(backupStreams())
	if f.entry(engine.StreamRuns).Name == "" {
		maxStreams--
	}
	if len(f.Manifest.Streams) > maxStreams {
		return ErrNewerVersion
	}
	for _, k := range backupStreams() {
		if k.name != engine.StreamRuns && f.entry(k.name).Name == "" {
			return corruptError(fmt.Errorf("the stream %s is missing", k.name))
		}
	}
	return nil
}

// entry returns the manifest's entry for a stream, or the zero value.
func (f *File) entry(name string) Stream {
	if i := slices.IndexFunc(f.Manifest.Streams, func(s Stream) bool { return s.Name == name }); i >= 0 {
		return f.Manifest.Streams[i]
	}
	return Stream{}
}

// run restores the streams in order. After a failure, the error says which streams were
// restored and which are unchanged.
func (r *restorer) run(ctx context.Context) error {
	var done []string
	for _, k := range backupStreams() {
		r.report(k.name)
		err := k.restore(r, ctx, r.file.entry(k.name))
		if err == nil {
			done = append(done, k.name)
			continue
		}
		state := k.name + " and later streams are unchanged"
		if errors.Is(err, errRollbackFailed) {
			state = k.name + " is missing until this server restarts and recovers its previous contents"
		}
		if len(done) > 0 {
			state = strings.Join(done, ", ") + " restored, " + state
		}
		return fmt.Errorf("%w; %s: restore again with --replace", err, state)
	}
	return nil
}

// describeExisting describes the data that a restore would overwrite, or returns "" if there is
// none.
func (c conns) describeExisting(ctx context.Context) (string, error) {
	info, err := snapshot.StreamInfo(ctx, c.status, engine.StreamStatus)
	if err != nil {
		return "", err
	}
	b, err := openBucket(ctx, c.state, engine.BucketStream(engine.BucketDirectory))
	if err != nil {
		return "", err
	}
	statuses := info.State.Msgs
	conversations := b.countLive()
	if statuses == 0 && conversations == 0 { // with an external directory, there may still be runs
		if found, err := c.hasMoreThanBookmark(ctx); !found {
			return "", err
		}
		return "the runs", nil
	}
	return fmt.Sprintf("%d statuses and %d conversations", statuses, conversations), nil
}

// checkEmpty returns an error if a restore would overwrite data.
func (c conns) checkEmpty(ctx context.Context) error {
	existing, err := c.describeExisting(ctx)
	if err == nil && existing != "" {
		err = status.ErrBadRequest.Withf("the backup would replace %s on this server: use --replace to overwrite them", existing)
	}
	return err
}

// each calls f for every message of the stream in the file.
func (r *restorer) each(stream string, f func(snapshot.Message) error) error {
	return r.read(stream, func(in *snapshot.Reader) error { return in.Each(f) })
}

// eachOf returns each for a stream that the file may lack.
func (r *restorer) eachOf(stream string) runjournal.Each {
	if r.file.entry(stream).Name == "" {
		return noMessages
	}
	return func(f func(snapshot.Message) error) error { return r.each(stream, f) }
}

func noMessages(func(snapshot.Message) error) error { return nil }

// read calls f with a new reader for the stream's snapshot in the file.
func (r *restorer) read(stream string, f func(*snapshot.Reader) error) error {
	return snapshot.Read(func() (io.ReadCloser, error) { return r.file.Stream(stream) }, f)
}

// stateOf returns the stream's state in the file.
func (r *restorer) stateOf(stream string) (state snapshot.State, err error) {
	err = r.read(stream, func(in *snapshot.Reader) error { state = in.State; return nil })
	return state, err
}

// mergeBucket adds the entries that the bucket lacks.
func (r *restorer) mergeBucket(ctx context.Context, s Stream) error {
	saved := map[string]entry{}
	if err := r.each(s.Name, collectEntries(saved)); err != nil {
		return err
	}
	b, err := openBucket(ctx, r.conns.state, s.Name)
	if err != nil {
		return err
	}
	return b.merge(ctx, saved)
}

// withSwap starts a swap of the named stream and calls put with it and the stream's state in
// the file.
func (r *restorer) withSwap(ctx context.Context, name string, put func(*swap, snapshot.State) error) error {
	state, err := r.stateOf(name)
	if err != nil {
		return err
	}
	r.onReplacing(name)
	defer r.onReplacing("")
	sw, err := beginSwap(ctx, r.conns.forStream(name), name, r.dir)
	if err != nil {
		return err
	}
	return errors.Join(put(sw, state), sw.End())
}

// replaceStatusStream replaces STATUS with the stream in the file.
func (r *restorer) replaceStatusStream(ctx context.Context, s Stream) error {
	return r.withSwap(ctx, s.Name, func(sw *swap, state snapshot.State) error {
		if err := r.readDeletions(ctx); err != nil {
			return errors.Join(err, sw.reopen(ctx))
		}
		savedLast := state.Last
		starts := streampos.ParseStarts(s.Starts, s.Epoch)
		live := uint64(0)
		if sw.Starts.Accepts(s.Epoch, savedLast) && savedLast <= sw.State.Last { // the old stream continues the file
			starts = sw.Starts
			live = sw.State.Last
		}
		last, skips := lastSequenceAfterRestore(state, live, time.Since(r.file.Manifest.Time))
		if !skips {
			last = savedLast
		}
		if live == 0 || !skips { // clients may have later sequences than last
			starts = starts.Append(last, !skips, time.Now(), r.epochKey)
		}
		var events []snapshot.Message
		if live > savedLast && skips {
			var err error
			if events, err = r.deletionEvents(sw, savedLast); err != nil {
				return errors.Join(err, sw.reopen(ctx))
			}
		}
		state, each := snapshot.Extend(state, r.eachOf(s.Name), events)
		state.Last = last
		if state.Messages == 0 {
			state.First = last + 1
		}
		sw.Gaps = s.Gaps
		sourceHeader := []byte("\n" + ingest.HeaderSource + ":")
		return sw.Put(ctx, starts, state, func(w *snapshot.Writer) error {
			return each(func(m snapshot.Message) error {
				r.hasExternalStatuses = r.hasExternalStatuses || bytes.Contains(m.Header, sourceHeader)
				if m.Sequence <= savedLast && r.filter.OmitsStatus(m) {
					return nil
				}
				return w.Write(m)
			})
		})
	})
}

// restoreAudit restores the file's records and keeps those written since, so that a restore
// cannot erase the audit log.
func (r *restorer) restoreAudit(ctx context.Context, s Stream) error {
	return r.withSwap(ctx, s.Name, func(sw *swap, state snapshot.State) error {
		return sw.PutBefore(ctx, state.LastTime, state, func(w *snapshot.Writer) error { return r.each(s.Name, w.Write) })
	})
}
