package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/status"
)

// RemoteClient is like Client, but uses the admin HTTP API. It reports progress without stream
// names.
type RemoteClient struct{ Remote *adminrpc.Remote }

// Take writes a whole backup to w.
func (c RemoteClient) Take(ctx context.Context, w io.Writer, report Progress) error {
	file, err := c.Remote.Do(ctx, http.MethodGet, "/backup", "", nil, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.Copy(w, &progressReader{r: file, report: report}); err != nil {
		return fmt.Errorf("the download did not finish: %w", err)
	}
	return nil
}

// Restore is like Client.Restore.
func (c RemoteClient) Restore(ctx context.Context, r io.Reader, bytes int64, opts RestoreOptions, report Progress) (result Result, err error) {
	file := &progressReader{r: r, report: report}
	query := url.Values{
		"replace":        {strconv.FormatBool(opts.Replace)},
		"keep_runs_open": {strconv.FormatBool(opts.KeepRunsOpen)},
		"bring_back":     opts.BringBack,
	}
	if opts.AllowOld {
		query.Set("allow_old", "true")
	}
	reply, err := c.Remote.Do(ctx, http.MethodPost, "/restore?"+query.Encode(), "application/octet-stream", file, bytes)
	sent := file.stop()
	switch {
	case err == nil:
		defer reply.Close()
		err = json.NewDecoder(reply).Decode(&result)
		return result, err
	case ctx.Err() == nil:
		return result, reword(reword(err, replaceParameter, replaceFlag), allowOldParameter, allowOldFlag)
	case sent < bytes:
		return result, ErrRestoreNotStarted
	}
	return result, ErrRestoreContinues
}

// The options that errors name, as spelled in the CLI and in the HTTP API.
const (
	replaceFlag, replaceParameter   = " --replace", " ?replace=true"
	allowOldFlag, allowOldParameter = " --allow-old", " ?allow_old=true"
)

// ForHTTP rewrites an error from Client.Restore to name the HTTP parameter instead of the CLI
// flag.
func ForHTTP(err error) error {
	return reword(reword(err, replaceFlag, replaceParameter), allowOldFlag, allowOldParameter)
}

func reword(err error, from, to string) error {
	if e, ok := errors.AsType[*status.Error](err); ok && strings.Contains(e.Description, from) {
		return e.Withf("%s", strings.ReplaceAll(e.Description, from, to))
	}
	return err
}

// progressReader reports how many bytes have been read.
type progressReader struct {
	r      io.Reader
	report Progress

	mu      sync.Mutex // net/http may still read a request's body after the reply
	bytes   int64
	stopped bool
}

func (r *progressReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return 0, io.ErrClosedPipe
	}
	n, err := r.r.Read(p)
	r.bytes += int64(n)
	r.report("", r.bytes)
	return n, err
}

// stop fails further reads and returns the total.
func (r *progressReader) stop() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	return r.bytes
}
