package kvcache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options are the settings of a Bucket. Zero means the default.
type Options struct {
	// LoadTimeout bounds the first load in Start, beside its context. Default 30s.
	LoadTimeout time.Duration
	// WriteTimeout bounds each write, retries and the wait for the view
	// included, beside its context. Default 10s. EditMany takes this long per
	// 1,000 keys at most.
	WriteTimeout time.Duration
	// Window is how many writes of EditMany are under way at once. Default 512.
	Window int
	// Heartbeat is how often an idle watch must show life; after two that are
	// missing it counts as broken. Default 1s, at least 500ms.
	Heartbeat time.Duration
	// Others are the other servers that write to the bucket. With them Look asks its
	// leader, and Current knows of times in which the process stood still. Default: none.
	Peers PeerNotifier
	// Storable says whether the bucket can store. It is asked before every attempt
	// of a write, so it answers from memory; its error is told to who writes.
	// Default: it can.
	CheckWritable func() error
	// Sync returns when the acknowledged writes to a stream are on disk. Default: no sync.
	Sync func(ctx context.Context, stream string) error
	// Logger takes broken entries and broken watches. Default: discard.
	Logger *slog.Logger
}

// Others carries what is written to the bucket to the other servers. It has heard called,
// which does not wait, for what they write, and returns what tells them.
type PeerNotifier func(onPeerWrite WriteFunc) (notifyPeers WriteFunc)

// Written says that the key has been written at the revision.
type WriteFunc func(key string, revision uint64)

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		LoadTimeout:   30 * time.Second,
		WriteTimeout:  10 * time.Second,
		Window:        512,
		Heartbeat:     time.Second,
		CheckWritable: func() error { return nil },
		Logger:        slog.New(slog.DiscardHandler),
	}
}

// Validate says what is wrong with the options.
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
