package powercut

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/history"
)

const (
	reasonReboot          = "the machine stopped while the server was running"
	reasonStreamTruncated = "the stream ends before a status that was stored"
)

// State describes the status stream.
type State struct {
	Created  time.Time
	Metadata map[string]string
	Last     uint64
	LastTime time.Time
	Replicas []string // names of nodes; only from Stream.Current in a cluster
}

func (s State) epoch() string { return history.EpochOf(s.Created, s.Metadata) }

// Stream is the status stream.
type Stream interface {
	// Local describes this node's replica, if it has one and the server is running.
	Local() (State, bool)
	// Current asks the leader, and waits until there is one.
	Current(context.Context) (State, error)
	// Annotate adds to the stream's metadata, unless the stream's epoch is no longer the given
	// one.
	Annotate(ctx context.Context, epoch string, metadata map[string]string) error
	// SyncStore syncs this node's files of all streams.
	SyncStore() error
}

// Options configure a Guard. All are required.
type Options struct {
	Stream                       Stream
	DataDir, StoreDir, StreamDir string
	Node                         string
	Clustered, SyncAlways        bool
	Logger                       *slog.Logger
}

// Guard covers one run of the server: Inspect before nats-server opens the streams, Check before
// anything is served, Run while serving, and Close after nats-server has stopped.
type Guard struct {
	opts      Options
	watermark watermark
	writing   chan struct{}
	suspect   atomic.Bool // suspicion is set and Check has not finished

	mu sync.Mutex // guards the fields below
	// Results of Inspect.
	suspicion string // why this node may have lost writes
	lastSeen  position
	blocks    blockTimes
	copied    bool // see isStoppedCopy

	handledLossAt time.Time // see marker.Handled
	checked       bool      // no loss is waiting to be recorded
	markerCurrent bool      // the marker is up to date
	change        epochChange
}

// epochChange is a change of epoch that this process made.
type epochChange struct {
	from     State
	metadata map[string]string
}

// New returns a Guard that has touched no file yet.
func New(opts Options) *Guard { return &Guard{opts: opts, writing: make(chan struct{}, 1)} }

func (g *Guard) path(name string) string { return filepath.Join(g.opts.StoreDir, name) }

func (g *Guard) leftoverPath() string { return filepath.Join(g.opts.DataDir, leftoverFile) }

// Inspect reads how the previous run ended. It writes nothing.
func (g *Guard) Inspect() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, suspicion, err := readMarker(g.path(markerFile))
	if m != nil {
		g.handledLossAt = m.Handled
		g.lastSeen, err = readWatermark(g.path(watermarkFile))
		if suspicion == "" && !m.SyncAlways && g.lastSeen == (position{}) {
			suspicion = "unsynced files are missing"
		}
	} else {
		g.blocks = readBlockTimes(g.opts.StreamDir)
		g.copied = g.isStoppedCopy()
		if at := modTime(g.leftoverPath()); !at.IsZero() && !g.opts.SyncAlways {
			g.handledLossAt = at
			suspicion = reasonReboot
		}
	}
	restored, _, restoredErr := readMarker(g.restoredPath())
	if restored != nil {
		g.handledLossAt = restored.Handled
		suspicion = reasonRestored
	}
	if err := errors.Join(err, restoredErr); err != nil {
		return fmt.Errorf("cannot tell whether the server stopped cleanly: %w", err)
	}
	g.suspicion = suspicion
	g.suspect.Store(suspicion != "")
	return nil
}

// Check changes the epoch if writes may have been lost. The evidence is replaced only when the new
// epoch is on disk, so a start that is interrupted leaves the decision to the next one.
func (g *Guard) Check(ctx context.Context, p *peers.Peers) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.checked = false
	reason, s, err := g.lossReason(ctx, p)
	if err == nil && reason != "" {
		s, err = g.changeEpoch(ctx, s, reason)
	}
	if err != nil {
		return err
	}
	if g.copied && reason == "" {
		g.opts.Logger.Warn("the data directory was copied or moved; if it replaces newer data, stop the server and run `statuswire new-epoch`, or clients can miss statuses")
	}
	g.copied = false
	g.suspicion = ""
	g.blocks = blockTimes{}
	g.handledLossAt = history.WritesLostAt(s.Metadata)
	g.checked = true
	g.suspect.Store(false)
	g.watermark.advanceTo(s)
	if err := g.writeMarker(); err != nil { // a full disk must not prevent serving
		g.opts.Logger.Warn("cannot record that the server is running; a power cut may go unnoticed until this succeeds", "error", err)
	}
	return nil
}

// Recheck is Check for a standalone server whose nats-server was restarted within the process.
func (g *Guard) Recheck(ctx context.Context) error {
	seen := g.watermark.position()
	if seen.epochHash == 0 { // Check has not run
		return nil
	}
	g.mu.Lock()
	g.lastSeen = seen
	g.mu.Unlock()
	return g.Check(ctx, nil)
}

// ChangedEpoch reports whether Check has changed the epoch.
func (g *Guard) ChangedEpoch() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.change.metadata != nil
}

// lossReason returns why writes may have been lost, or "".
func (g *Guard) lossReason(ctx context.Context, p *peers.Peers) (reason string, s State, err error) {
	if g.opts.Clustered {
		return g.clusterLossReason(ctx, p)
	}
	s, ok := g.opts.Stream.Local()
	if !ok {
		s, err = g.opts.Stream.Current(ctx)
	}
	if g.lastSeen.isAheadOf(s) || g.blocks.isAheadOf(s) {
		return reasonStreamTruncated, s, err
	}
	return g.suspicion, s, err
}

func (g *Guard) changeEpoch(ctx context.Context, s State, reason string) (State, error) {
	now := time.Now().UTC()
	if before := history.WritesLostAt(s.Metadata); !now.After(before) { // the clock went back
		now = before.Add(1)
	}
	g.change = epochChange{s, map[string]string{
		history.EpochKey:             history.EpochOf(now, nil),
		history.MetadataWritesLostAt: now.Format(time.RFC3339Nano),
	}}
	err := g.opts.Stream.Annotate(ctx, s.epoch(), g.change.metadata)
	if err == nil {
		err = g.opts.Stream.SyncStore()
	}
	if err != nil {
		return s, fmt.Errorf("cannot start a new epoch, which is needed because %s: %w", reason, err)
	}
	g.opts.Logger.Warn("acknowledged writes may have been lost; started a new epoch, so clients start over and open runs fail", "reason", reason, "last_sequence", s.Last)
	return g.opts.Stream.Current(ctx)
}

// writeMarker syncs the data of earlier runs, and writes this run's marker and watermark files.
func (g *Guard) writeMarker() error {
	g.markerCurrent = false
	if err := errors.Join(g.opts.Stream.SyncStore(), g.watermark.open(g.path(watermarkFile))); err != nil {
		return err
	}
	if err := (marker{Boot: bootID(), SyncAlways: g.opts.SyncAlways, Handled: g.handledLossAt}).write(g.path(markerFile)); err != nil {
		return err
	}
	g.markerCurrent = true
	// These usually do not exist.
	_ = os.Remove(g.leftoverPath())
	_ = os.Remove(g.restoredPath())
	return nil
}

// Close records a clean stop if stopped is true and all streams can be synced.
func (g *Guard) Close(stopped bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watermark.close()
	if !g.checked || !stopped {
		return
	}
	g.checked = false
	// The data directory is synced for the removal of the endpoints file.
	err := errors.Join(g.opts.Stream.SyncStore(), durable.SyncPath(g.opts.DataDir))
	if err == nil {
		err = g.retireMarker()
	}
	if err == nil {
		err = errors.Join(durable.SyncPath(g.opts.StoreDir), os.Remove(g.path(watermarkFile)))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.opts.Logger.Warn("cannot record a clean stop; the next start may begin a new epoch", "error", err)
	}
}
