package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
)

var errWrongKey = errors.New("the stored data is encrypted with a key that nats.conf does not have: nothing was touched. " +
	"Set `key` in the jetstream block to the original key. To rotate it, set the new one as `key` and the old one as prev_encryption_key")

// Log texts of nats-server 2.15.3. It indents the lines about the streams that it loads.
var (
	readFailure = regexp.MustCompile(`\b(open|read|readdirent|stat) .*jetstream[/\\]|storage directory not readable`)
	// recoverableLoadError matches load failures after which creating the stream adopts its
	// existing blocks: a crash corrupted its configuration, there was no space for it, or it is
	// a replica that now runs standalone.
	recoverableLoadError = regexp.MustCompile(`Missing stream (metafile|checksum)|checksums do not match|insufficient storage|replicas > 1 not supported|` + syscall.ENOSPC.Error())
)

const clusterStartLine = "Starting JetStream cluster"

// loadWatch checks that a server has loaded all stored data. nats-server only logs a stream
// that it cannot load, and starts without it.
type loadWatch struct {
	srv      *server.Server
	stores   []fileStore
	expected []fileStore // the stores of Statuswire's streams
	keys     []blockKey

	failed context.Context // its cause is the first failure
	fail   context.CancelCauseFunc

	rescueMu sync.Mutex // serializes changes to key files

	mu       sync.Mutex // guards the fields below
	checked  bool
	warnings []string // stream warnings, collected until check runs
}

// watchLoad prepares the files for a server that has not started yet.
func (f storeDir) watchLoad() (*loadWatch, error) {
	stores, err := f.fileStores()
	if err != nil {
		return nil, accessError(f.Dir, err)
	}
	for _, s := range stores {
		if err := s.releaseHeldBlocks(); err != nil {
			return nil, accessError(f.Dir, err)
		}
	}
	if err := f.ApplyKey(stores); err != nil {
		return nil, err
	}
	w := &loadWatch{stores: stores}
	for _, s := range stores {
		keys, err := s.readBlockKeys()
		if err != nil {
			return nil, accessError(f.Dir, err)
		}
		w.keys = append(w.keys, keys...)
		isStatusStream := s.account == f.Status && s.name == StreamStatus
		isStateStream := s.account == f.State && slices.Contains(f.StateStreams, s.name)
		if isStatusStream || isStateStream {
			w.expected = append(w.expected, s)
		}
	}
	w.failed, w.fail = context.WithCancelCause(context.Background())
	return w, nil
}

func (w *loadWatch) err() error { return context.Cause(w.failed) }

func (w *loadWatch) failWith(reason string) {
	w.fail(fmt.Errorf("cannot load the stored data: no stream was deleted or replaced. Check the disk, then start again: %s", strings.TrimSpace(reason)))
}

// onNotice is called for each notice, on the goroutine that logs it.
func (w *loadWatch) onNotice(text string) {
	// A node that joins without a stream creates it again, and deletes its Raft log if that fails.
	// Server.Start cannot be interrupted, so end its goroutine, which holds no lock here.
	if text == clusterStartLine && w.check() != nil {
		runtime.Goexit()
	}
}

// onWarning is called for each warning and error, on the goroutine that logs it.
func (w *loadWatch) onWarning(text string) {
	isFilestore := strings.HasPrefix(text, "Filestore [")
	isReplica := strings.HasPrefix(text, "Stream create failed for ")
	if !isFilestore && !isReplica && !strings.HasPrefix(text, "  ") {
		return
	}
	w.mu.Lock()
	loading := !w.checked
	if loading && !isFilestore {
		w.warnings = append(w.warnings, text)
	}
	w.mu.Unlock()

	switch {
	case strings.Contains(text, "Error decrypting our stream metafile"):
		w.fail(errWrongKey)
	case strings.Contains(text, "] Recovering stream state from index errored"): // the server is about to read the keys again
		w.rescueKeys(false, func(b blockKey) bool { return strings.HasPrefix(text, "Filestore ["+b.store.name+"]") })
	case strings.Contains(text, "] indexCacheBuf corrupt"):
		w.rescueKeys(true, func(b blockKey) bool { return strings.Contains(text, b.block+".blk") })
	case strings.Contains(text, syscall.ENOENT.Error()), strings.Contains(text, syscall.ENOSPC.Error()):
	case (loading || isReplica) && readFailure.MatchString(text):
		w.failWith(text)
	}
}

func (w *loadWatch) rescueKeys(hide bool, selected func(blockKey) bool) {
	w.rescueMu.Lock()
	defer w.rescueMu.Unlock()
	for _, b := range w.keys {
		if !selected(b) {
			continue
		}
		if err := b.rescue(hide); err != nil {
			w.failWith(err.Error())
		}
	}
}

func allKeys(blockKey) bool { return true }

// check returns an error if anything failed to load. Call it when the server has read its streams,
// and before any is created.
func (w *loadWatch) check() error {
	w.mu.Lock()
	checked := w.checked
	warnings := w.warnings
	w.checked = true
	w.warnings = nil
	w.mu.Unlock()
	if checked {
		return w.err()
	}
	w.rescueKeys(true, allKeys)
	for _, s := range w.expected {
		if w.hasLoaded(s) {
			continue
		}
		reason := "nats-server did not find it"
		if i := slices.IndexFunc(warnings, s.namedIn); i >= 0 {
			reason = strings.TrimSpace(warnings[i])
		}
		if !recoverableLoadError.MatchString(reason) {
			w.failWith(s.dir + ": " + reason)
		}
	}
	return w.err()
}

func (w *loadWatch) hasLoaded(s fileStore) bool {
	account, err := w.srv.JszAccount(&server.JSzOptions{Account: s.account, Streams: true})
	return err == nil && slices.ContainsFunc(account.Streams, func(d server.StreamDetail) bool { return d.Name == s.name })
}

// namedIn reports whether a log line quotes the stream's name or one of its files.
func (s fileStore) namedIn(text string) bool {
	file := strings.Trim(strconv.Quote(filepath.Join(s.account, "streams", s.name, "meta.")), `"`)
	return strings.Contains(text, strconv.Quote(s.name)) || strings.Contains(text, file)
}

// whileLoading runs a later step of the start, and aborts it if a load fails: a cluster node opens its
// Raft logs in the background.
func (e *Engine) whileLoading(ctx context.Context, step func(context.Context) error) error {
	e.mu.Lock()
	log := e.log
	e.mu.Unlock()
	if log == nil {
		return ErrNotRunning
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(log.load.failed, cancel)()
	err := step(ctx)
	return cmp.Or(log.load.err(), err)
}

// finish is called after the server has stopped.
func (w *loadWatch) finish() {
	w.rescueKeys(true, allKeys)
	if w.err() == nil {
		return
	}
	for _, s := range w.stores {
		_ = s.releaseHeldBlocks() // the next start tries again, and reports a failure
	}
}
