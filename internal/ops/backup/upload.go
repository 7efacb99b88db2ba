package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// progressInterval is the longest that a poll waits for the restore to finish.
const progressInterval = time.Second

// upload is the transfer of a restore job. Nothing is changed until the whole file has arrived.
type upload struct {
	job       *job
	opts      RestoreOptions
	bytes     int64 // announced file size
	file      *os.File
	authorize func(context.Context) error // from Deps.Authorize; may be nil

	// Used only by handle, whose calls are sequential.
	lastChunk int // number of the last chunk received
	received  int64

	stream  atomic.Pointer[string] // the stream being restored
	done    chan struct{}          // nil until the restore starts; closed when it ends
	err     error                  // set before done is closed
	removed Removed                // likewise
}

func newUpload(j *job, r beginRequest) (*upload, error) {
	if r.Bytes <= 0 {
		return nil, status.ErrBadRequest.Withf("a file of %d bytes is not a backup", r.Bytes)
	}
	if err := r.Validate(); err != nil {
		return nil, err
	}
	if err := checkFreeSpace(j.service.opts.Dir, r.Bytes); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(j.service.opts.Dir, "restore-*")
	if err != nil {
		return nil, err
	}
	u := &upload{job: j, opts: r.RestoreOptions, bytes: r.Bytes, file: file}
	if authorize := j.service.deps.Authorize; authorize != nil {
		u.authorize = authorize(j.keyName)
	}
	return u, nil
}

func (u *upload) handle(m *nats.Msg) (*nats.Msg, bool) {
	if len(m.Data) == 0 {
		return u.pollRestore()
	}
	number, err := strconv.Atoi(m.Header.Get(chunkHeader))
	switch {
	case err == nil && number == u.lastChunk && u.lastChunk > 0: // a retry after a lost reply
		return jsonReply(progress{}), false
	case err != nil || number != u.lastChunk+1 || u.done != nil || u.received+int64(len(m.Data)) > u.bytes:
		return errorReply(status.ErrBadRequest.Withf("chunk %s is out of order", status.Quote(m.Header.Get(chunkHeader)))), true
	}
	if _, err := u.file.Write(m.Data); err != nil {
		return errorReply(u.job.service.toStatusError(err)), true
	}
	u.lastChunk = number
	u.received += int64(len(m.Data))
	return jsonReply(progress{}), false
}

// pollRestore starts the restore on the first call, and reports its progress.
func (u *upload) pollRestore() (*nats.Msg, bool) {
	if u.done == nil {
		u.done = make(chan struct{})
		go func() { // cleanup waits for this goroutine
			defer close(u.done)
			u.err = u.run(u.job.service.tasks.Context()) // continues even if the client disconnects
		}()
	}
	timer := time.NewTimer(progressInterval)
	defer timer.Stop()
	select {
	case <-u.done:
		if u.err != nil {
			return errorReply(u.job.service.toStatusError(u.err)), true
		}
		return jsonReply(progress{Done: true, Result: Result{&u.removed}}), true
	case <-timer.C:
	}
	p := progress{}
	if name := u.stream.Load(); name != nil {
		p.Stream = *name
	}
	return jsonReply(p), false
}

// run verifies the file and restores it.
func (u *upload) run(ctx context.Context) error {
	s := u.job.service
	if u.received != u.bytes {
		return fmt.Errorf("%w (received %d of %d bytes)", ErrCorrupt, u.received, u.bytes)
	}
	f, err := Open(u.file, u.bytes)
	if err == nil {
		err = f.Verify(ctx, s.deps.Issuer)
	}
	if err == nil {
		err = checkFreeSpace(s.opts.Dir, f.Manifest.storedBytes())
	}
	if err == nil && !u.opts.Replace { // data may have been written during the upload
		err = s.conns().checkEmpty(ctx)
	}
	if err == nil && !u.opts.AllowOld {
		err = f.Manifest.checkAge(s.opts.MarkerPeriod)
	}
	r := &restorer{
		conns: s.conns(), dir: s.opts.Dir, file: f,
		report: func(stream string) { u.stream.Store(&stream) }, onReplacing: s.deps.OnReplacing,
		unloadRuns: s.deps.UnloadRuns, keepRunsOpen: u.opts.KeepRunsOpen,
	}
	if err == nil {
		r.epochKey, err = s.deps.Issuer.Seed()
	}
	if err == nil {
		err = r.prepare(ctx, u.opts.BringBack)
	}
	if err == nil && u.authorize != nil {
		limited, cancel := context.WithTimeout(ctx, s.opts.IdleTimeout)
		err = u.authorize(limited)
		cancel()
	}
	if err != nil {
		return err
	}
	err = r.run(ctx)
	u.removed = r.stillRemoved()
	s.deps.OnRestored(ctx)
	for _, k := range backupStreams() {
		if err == nil && s.deps.Sync != nil {
			err = s.deps.Sync(ctx, k.name)
		}
	}
	reason := "the backup of " + f.Manifest.Time.Format(time.RFC3339)
	if u.removed != (Removed{}) {
		reason += ", still removed: " + u.removed.String()
	}
	if len(u.opts.BringBack) > 0 {
		reason += ", brought back: " + strings.Join(u.opts.BringBack, " ")
	}
	if err != nil {
		reason += ", incomplete: " + err.Error()
	}
	s.deps.Audit.Record(audit.Event{Kind: audit.KindRestored, Actor: u.job.keyName, Reason: reason})
	return err
}

func (u *upload) cleanup() {
	if u.done != nil {
		<-u.done
	}
	if err := errors.Join(u.file.Close(), os.Remove(u.file.Name())); err != nil {
		u.job.service.opts.Logger.Warn("backup: cannot remove a temporary file", "error", err)
	}
}
