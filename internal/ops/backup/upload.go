package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// progressEvery is how long a request waits for the end of the restore at most.
const progressEvery = time.Second

// upload is the work of a restore. The whole file has to be here before anything is
// touched.
type upload struct {
	job    *job
	opts   RestoreOptions
	bytes  int64 // of the file, as was said
	file   *os.File
	permit func(context.Context) error // from Deps.Permit; may be nil

	// Of the requests, which come one after the other:
	number int // of the last piece
	have   int64

	stream atomic.Pointer[string] // that is being put back
	done   chan struct{}          // closed when all is, or not; nil: it has not begun
	err    error                  // set before done is closed
}

func newUpload(j *job, r beginRequest) (*upload, error) {
	if r.Bytes <= 0 {
		return nil, status.ErrBadRequest.Withf("a file of %d bytes is not a backup", r.Bytes)
	}
	if err := roomFor(j.service.opts.Dir, r.Bytes); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(j.service.opts.Dir, "restore-*")
	if err != nil {
		return nil, err
	}
	u := &upload{job: j, opts: r.RestoreOptions, bytes: r.Bytes, file: file}
	if permit := j.service.deps.Permit; permit != nil {
		u.permit = permit(j.who)
	}
	return u, nil
}

func (u *upload) answer(m *nats.Msg) (*nats.Msg, bool) {
	if len(m.Data) == 0 {
		return u.putBack()
	}
	number, err := strconv.Atoi(m.Header.Get(pieceHeader))
	switch {
	case err == nil && number == u.number && u.number > 0: // the answer was lost
		return answerOf(progress{}), false
	case err != nil || number != u.number+1 || u.done != nil || u.have+int64(len(m.Data)) > u.bytes:
		return refusalOf(status.ErrBadRequest.Withf("chunk %s is out of order", status.Quote(m.Header.Get(pieceHeader)))), true
	}
	if _, err := u.file.Write(m.Data); err != nil {
		return refusalOf(u.job.service.told(err)), true
	}
	u.number, u.have = number, u.have+int64(len(m.Data))
	return answerOf(progress{}), false
}

// putBack begins, or says how far it is.
func (u *upload) putBack() (*nats.Msg, bool) {
	if u.done == nil {
		u.done = make(chan struct{})
		go func() { // end waits for it
			defer close(u.done)
			u.err = u.run(u.job.service.tasks.Context()) // who has asked may go: it is finished all the same
		}()
	}
	late := time.NewTimer(progressEvery)
	defer late.Stop()
	select {
	case <-u.done:
		if u.err != nil {
			return refusalOf(u.job.service.told(u.err)), true
		}
		return answerOf(progress{Done: true}), true
	case <-late.C:
	}
	p := progress{}
	if name := u.stream.Load(); name != nil {
		p.Stream = *name
	}
	return answerOf(p), false
}

// run looks at the file, and puts back what it has.
func (u *upload) run(ctx context.Context) error {
	s := u.job.service
	if u.have != u.bytes {
		return fmt.Errorf("%w (received %d of %d bytes)", ErrDamaged, u.have, u.bytes)
	}
	f, err := Open(u.file, u.bytes)
	if err == nil {
		err = f.Verify(ctx, s.deps.Issuer)
	}
	if err == nil {
		err = roomFor(s.opts.Dir, f.Manifest.stored())
	}
	if err == nil && !u.opts.Replace { // somebody may have been quicker
		err = s.conns().refuseOccupied(ctx)
	}
	if err == nil && u.permit != nil {
		limited, cancel := context.WithTimeout(ctx, s.opts.Idle)
		err = u.permit(limited)
		cancel()
	}
	if err != nil {
		return err
	}
	r := &restorer{
		conns: s.conns(), dir: s.opts.Dir, file: f,
		say: func(stream string) { u.stream.Store(&stream) }, replacing: s.deps.Replacing,
		unloadRuns: s.deps.UnloadRuns, keepRunsOpen: u.opts.KeepRunsOpen,
	}
	err = r.run(ctx)
	s.deps.Restored(ctx)
	for _, k := range all() {
		if err == nil && s.deps.Sync != nil {
			err = s.deps.Sync(ctx, k.name)
		}
	}
	reason := "the backup of " + f.Manifest.Time.Format(time.RFC3339)
	if err != nil {
		reason += ", incomplete: " + err.Error()
	}
	s.deps.Audit.Record(audit.Event{Kind: audit.KindRestored, Actor: u.job.who, Reason: reason})
	return err
}

func (u *upload) end() {
	if u.done != nil {
		<-u.done
	}
	if err := errors.Join(u.file.Close(), os.Remove(u.file.Name())); err != nil {
		u.job.service.opts.Logger.Warn("backup: cannot remove a temporary file", "error", err)
	}
}
