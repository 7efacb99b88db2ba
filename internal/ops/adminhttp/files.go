package adminhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// Limits of one import.
const (
	maxImportBytes   = 16 << 20
	maxImportRecords = 100_000
)

// importFile reads the whole file first, so that an oversized or cut-off one imports nothing.
func importFile(c *call) error {
	file, err := c.body(maxImportBytes)
	if err != nil {
		return err
	}
	err = importfile.Check(bytes.NewReader(file), int(c.api.deps.Conn.MaxPayload()), maxImportRecords)
	if errors.Is(err, importfile.ErrTooMany) {
		return httpapi.Errorf(http.StatusRequestEntityTooLarge, "the file has more than %d conversations: split it", maxImportRecords)
	}
	if err != nil {
		return status.ErrBadRequest.Withf("%v", err)
	}
	summary, err := c.api.deps.Import(c.withKey(c.r.Context()), c.key(), bytes.NewReader(file))
	if err != nil {
		return err
	}
	return c.r.Reply(http.StatusOK, summary)
}

func noProgress(string, int64) {}

func takeBackup(c *call) error {
	ctx, cancel := c.api.deps.Auth.WhileValid(c.r.Context(), c.identity)
	defer cancel()
	out := &download{call: c}
	err := backup.NewClient(c.api.deps.Conn, c.key()).Take(ctx, out, noProgress)
	if err != nil && out.started {
		c.api.opts.Logger.Warn("admin API: backup was cut off", "key", c.key(), "error", err)
		panic(http.ErrAbortHandler) // the status line is already sent, so abort to signal the failure
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// download writes a response with no overall deadline, as long as the client keeps reading.
type download struct {
	call    *call
	started bool
}

func (d *download) Write(p []byte) (int, error) {
	if !d.started {
		d.started = true
		httpapi.SetContentHeaders(d.call.r.Writer.Header(), "application/octet-stream")
		d.call.r.EndReads()
	}
	d.call.r.SetWriteTimeout(d.call.r.Timeout)
	return d.call.r.Writer.Write(p)
}

func restore(c *call) (err error) {
	var opts backup.RestoreOptions
	opts.BringBack = c.r.URL.Query()["bring_back"] // c.query joins them with commas, which names may contain
	for name, option := range map[string]*bool{"replace": &opts.Replace, "keep_runs_open": &opts.KeepRunsOpen, "allow_old": &opts.AllowOld} {
		if *option, err = c.query.Bool(name, false); err != nil {
			return err
		}
	}
	switch {
	case c.r.ContentLength < 0:
		return httpapi.Errorf(http.StatusLengthRequired, "a restore needs the header Content-Length: send a file, as curl -T does")
	case c.r.ContentLength == 0:
		return status.ErrBadRequest.Withf("the body is empty: send a backup file")
	}
	if err := c.r.CheckEncoding(); err != nil {
		return err
	}
	client := backup.NewClient(c.api.deps.Conn, c.key())
	result, err := client.Restore(c.r.Context(), &upload{call: c}, c.r.ContentLength, opts, noProgress)
	if err != nil {
		return backup.ForHTTP(err)
	}
	return c.r.Reply(http.StatusOK, struct {
		Restored bool `json:"restored"`
		backup.Result
	}{true, result})
}

// uploadStepBytes is how much of a backup must arrive within each Options.ClientTimeout.
const uploadStepBytes = 128 << 10

// upload reads a body with no overall deadline, as long as the client keeps sending.
type upload struct {
	call      *call
	ended     bool
	remaining int // bytes that must arrive before the deadline is extended
}

func (u *upload) Read(p []byte) (int, error) {
	c := u.call
	if u.ended {
		return 0, io.EOF
	}
	if u.remaining <= 0 {
		u.remaining = uploadStepBytes
		c.r.SetReadTimeout(c.r.Timeout)
	}
	n, err := c.r.Read(p)
	u.remaining -= n
	u.ended = errors.Is(err, io.EOF)
	if err != nil && !u.ended {
		return 0, err
	}
	check := c.api.deps.Auth.Check
	if u.ended { // last check before the restore starts
		check = c.api.deps.Auth.Confirm
	}
	if revoked := check(c.r.Context(), c.identity); revoked != nil {
		return 0, revoked
	}
	return n, err
}
