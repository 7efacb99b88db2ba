package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// kept is a stream that backups have. Only RUNS may be missing; its Stream is then zero.
type streamSpec struct {
	name    string
	restore func(*restorer, context.Context, Stream) error
}

// all are the streams in the order in which they are put back: who may do what before what
// they do. MARKS is not among them: a mark counts for two minutes after its browser has
// gone, which a backup is not in time for.
func backupStreams() []streamSpec {
	return []streamSpec{
		{engine.BucketStream(engine.BucketRevoked), (*restorer).mergeBucket},
		{engine.BucketStream(engine.BucketKeys), (*restorer).mergeBucket},
		{engine.BucketStream(engine.BucketDirectory), (*restorer).overwriteBucket},
		{engine.StreamAudit, (*restorer).restoreAudit},
		{engine.StreamAuditAdmin, (*restorer).restoreAudit},
		{engine.StreamStatus, (*restorer).restoreStatuses},
		// After STATUS, from which open runs are completed: the present one has later deltas.
		{engine.StreamRuns, (*restorer).restoreRuns},
	}
}

// restorer puts back what a file has.
type restorer struct {
	conns  conns
	dir    string // for copies of what is replaced
	file   *File
	report func(stream string)
	// replacing is Deps.Replacing.
	onReplacing func(stream string)

	unloadRuns   func() // Deps.UnloadRuns
	keepRunsOpen bool
	closedRuns   *swap // nil unless RUNS is to be replaced
}

// conns are the connections into the accounts that have the streams.
type conns struct{ status, state *nats.Conn }

func (c conns) forStream(stream string) *nats.Conn {
	if stream == engine.StreamStatus {
		return c.status
	}
	return c.state
}

// known refuses a file that has what this version does not know, or not all that it needs.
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

// run puts back one stream after the other. Each is as in the file or as it was: the error
// says which is which.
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

// there says what would be overwritten; "" is nothing.
func (c conns) describeExisting(ctx context.Context) (string, error) {
	info, err := snapshot.StreamInfo(ctx, c.status, engine.StreamStatus)
	if err != nil {
		return "", err
	}
	b, err := openBucket(ctx, c.state, engine.BucketStream(engine.BucketDirectory))
	if err != nil {
		return "", err
	}
	statuses, conversations := info.State.Msgs, b.countLive()
	if statuses == 0 && conversations == 0 { // with an external directory, runs may still be there
		if found, err := c.hasRuns(ctx); !found {
			return "", err
		}
		return "the runs", nil
	}
	return fmt.Sprintf("%d statuses and %d conversations", statuses, conversations), nil
}

// refuseOccupied is an error when something would be overwritten.
func (c conns) checkEmpty(ctx context.Context) error {
	existing, err := c.describeExisting(ctx)
	if err == nil && existing != "" {
		err = status.ErrBadRequest.Withf("the backup would replace %s on this server: use --replace to overwrite them", existing)
	}
	return err
}

// each calls f with every message that the file has of the stream.
func (r *restorer) each(stream string, f func(snapshot.Message) error) error {
	return r.read(stream, func(in *snapshot.Reader) error { return in.Each(f) })
}

// read calls f with the stream's snapshot in the file, from its beginning.
func (r *restorer) read(stream string, f func(*snapshot.Reader) error) error {
	return snapshot.Read(func() (io.ReadCloser, error) { return r.file.Stream(stream) }, f)
}

// stateOf is the stream's state in the file.
func (r *restorer) stateOf(stream string) (state snapshot.State, err error) {
	err = r.read(stream, func(in *snapshot.Reader) error { state = in.State; return nil })
	return state, err
}

// rewritten has the bucket become what it was.
func (r *restorer) overwriteBucket(ctx context.Context, s Stream) error {
	return r.restoreBucket(ctx, s, (*bucket).overwrite)
}

// added has the bucket get what it does not have.
func (r *restorer) mergeBucket(ctx context.Context, s Stream) error {
	return r.restoreBucket(ctx, s, (*bucket).merge)
}

func (r *restorer) restoreBucket(ctx context.Context, s Stream, write func(*bucket, context.Context, map[string]entry) error) error {
	saved := map[string]entry{}
	if err := r.each(s.Name, collectEntries(saved)); err != nil {
		return err
	}
	b, err := openBucket(ctx, r.conns.state, s.Name)
	if err != nil {
		return err
	}
	return write(b, ctx, saved)
}

// swapped has put put another stream in the place of the one that there is; it is given
// the state of the one in the file.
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

// replaced puts the stream of statuses in the place of the one that there is.
func (r *restorer) replaceStatusStream(ctx context.Context, s Stream) error {
	return r.withSwap(ctx, s.Name, func(sw *swap, state snapshot.State) error {
		epoch, live := s.Epoch, uint64(0)
		if epoch == sw.Epoch() {
			live = sw.State.Last
		}
		last, keepEpoch := lastSequenceAfterRestore(state, live, time.Since(r.file.Manifest.Time))
		if !keepEpoch {
			epoch = ""
		}
		if state.Last = last; state.Messages == 0 {
			state.First = last + 1
		}
		return sw.Put(ctx, epoch, state, func(w *snapshot.Writer) error { return r.each(s.Name, w.Write) })
	})
}

// continued puts the records of the file before those that were written since: nobody can
// wash out the audit with a backup.
func (r *restorer) restoreAudit(ctx context.Context, s Stream) error {
	return r.withSwap(ctx, s.Name, func(sw *swap, state snapshot.State) error {
		return sw.PutBefore(ctx, state.LastTime, state, func(w *snapshot.Writer) error { return r.each(s.Name, w.Write) })
	})
}
