package kvcache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Bucket. Zero values select the defaults.
type Options struct {
	// LoadTimeout limits the initial load in Start, in addition to its context. Default 30s.
	LoadTimeout time.Duration
	// WriteTimeout limits each write, including retries and the wait for the view, in addition
	// to its context. EditMany gets this much time per 1,000 keys. Default 10s.
	WriteTimeout time.Duration
	// Window limits the unacknowledged writes of EditMany. Default 512.
	Window int
	// Heartbeat is the heartbeat interval of an idle watch. After two missed heartbeats the
	// watch counts as broken. Default 1s, minimum 500ms.
	Heartbeat time.Duration
	// Peers connects the bucket to other nodes that write to it. If it is set, Lookup asks the
	// leader, and Current detects process stalls. Default: none.
	Peers PeerNotifier
	// CheckWritable returns an error if the bucket cannot accept writes, which is passed on to
	// the writer. It is called before every write attempt, so it must answer from memory.
	// Default: always nil.
	CheckWritable func() error
	// Sync returns when the acknowledged writes to a stream are on disk. Default: no sync.
	Sync func(ctx context.Context, stream string) error
	// Commit replaces Sync and Enforce for a change that keeps access. Default: no sync.
	Commit func(ctx context.Context, stream string) error
	// Enforce returns when a revision is in effect on every node. It is called after Sync, except for
	// a change of Entry.Cutoff. Default: it returns at once.
	Enforce func(ctx context.Context, revision uint64) error
	// IsCutOff reports whether other nodes may be making changes that cannot reach this one. It must
	// not block.
	IsCutOff func() bool
	// Logger records undecodable entries and watch failures. Default: discard.
	Logger *slog.Logger
}

// PeerNotifier exchanges write announcements with other nodes. It must call onPeerWrite, which
// does not block, for their writes, and returns the function that announces local writes.
type PeerNotifier func(onPeerWrite WriteFunc) (notifyPeers WriteFunc)

// WriteFunc reports that a key was written at a revision.
type WriteFunc func(key string, revision uint64)

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		LoadTimeout:   30 * time.Second,
		WriteTimeout:  10 * time.Second,
		Window:        512,
		Heartbeat:     time.Second,
		CheckWritable: func() error { return nil },
		Enforce:       func(context.Context, uint64) error { return nil },
		IsCutOff:      func() bool { return false },
		Logger:        slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error if the options are invalid.
func (o Options) Validate() error {
	o = options.Fill(o, DefaultOptions())
	switch {
	case o.LoadTimeout < 0 || o.WriteTimeout < 0:
		return errors.New("load timeout and write timeout must not be negative")
	case o.Window < 0:
		return errors.New("window must not be negative")
	case o.Heartbeat < 500*time.Millisecond || o.Heartbeat > 10*time.Second:
		return fmt.Errorf("heartbeat %v is out of range: use 500ms to 10s", o.Heartbeat)
	}
	return nil
}
