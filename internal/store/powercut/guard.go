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
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/history"
)

const (
	reasonReboot          = "the machine stopped while the server was running"
	reasonStreamTruncated = "the stream ends before a status that was stored"
	reasonCopy            = "the data is a copy from a server that had not stopped cleanly"
	reasonFilesMissing    = "unsynced files are missing"
)

// State describes the status stream.
type State struct {
	Created  time.Time
	Metadata map[string]string
	Last     uint64
	LastTime time.Time
	// Leader and Replicas are names of nodes. Only Stream.Current in a cluster sets them.
	Leader   string
	Replicas []string
}

func (s State) epoch() string { return history.CurrentEpoch(s.Created, s.Metadata) }

func (s State) starts() *streampos.Starts { return history.StartsOf(s.Created, s.Metadata) }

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
	SyncsBeforeReply             bool
	// Linked returns the nodes that have a route to this one.
	Linked func() map[string]time.Time
	Logger *slog.Logger
}

// Guard covers one run of the server: Inspect before nats-server opens the streams, Check before
// anything is served, Run while serving, and Close after nats-server has stopped.
type Guard struct {
	opts      Options
	watermark watermark
	writing   chan struct{}
	suspect   atomic.Bool // suspicion is set and Check has not finished
	serving   atomic.Bool // Check has finished
	stamps    stamps

	key          []byte       // signs epochs; set by Check
	unlisted     chan string  // see ObserveUnlisted
	recordedCopy atomic.Int64 // time of the latest start that is known to be of a copy, in Unix nanoseconds

	mu sync.Mutex // guards the fields below
	// Results of Inspect.
	suspicion string // why this node may have lost acknowledged writes
	lastSeen  position
	blocks    blockTimes
	doubtful  bool // see verdict

	handledLossAt time.Time // see marker.Handled
	checked       bool      // no loss is waiting to be recorded
	markerCurrent bool      // the marker is up to date
	change        epochChange
	owesEpoch     bool // the start could not be recorded yet
	recordedLoss  bool
}

// New returns a Guard that has touched no file yet.
func New(opts Options) *Guard {
	return &Guard{opts: opts, writing: make(chan struct{}, 1), unlisted: make(chan string, 1)}
}

func (g *Guard) path(name string) string { return filepath.Join(g.opts.StoreDir, name) }

func (g *Guard) leftoverPath() string { return filepath.Join(g.opts.DataDir, leftoverFile) }

// Inspect reads how the previous run ended. It writes nothing.
func (g *Guard) Inspect() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, err := readMarker(g.path(markerFile))
	if m != nil {
		err = g.inspectUncleanStop(*m)
	} else {
		g.blocks = readBlockTimes(g.opts.StreamDir)
		g.doubtful = g.isStoppedCopy()
		if at := modTime(g.leftoverPath()); !at.IsZero() && !g.opts.SyncAlways {
			g.handledLossAt = at
			g.suspicion = reasonReboot
		}
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether the server stopped cleanly: %w", err)
	}
	g.suspect.Store(g.suspicion != "")
	return nil
}

func (g *Guard) inspectUncleanStop(m marker) (err error) {
	g.handledLossAt = m.Handled
	g.lastSeen, err = readWatermark(g.path(watermarkFile))
	var cut string // why unsynced writes may be gone
	if !m.isOfThisBoot() {
		cut = reasonReboot
	} else if g.lastSeen == (position{}) {
		cut = reasonFilesMissing
	}
	g.doubtful = cut != "" && !m.SyncAlways
	switch {
	case cut != "" && !m.keptAcknowledged():
		g.suspicion = cut
	case m.isCopy(g.path(markerFile)):
		g.suspicion = reasonCopy
	case cut != "" && !m.SyncAlways:
		g.lastSeen = position{} // viewers may have been ahead of the disk
	}
	return err
}

// Check records this start, and whether acknowledged writes may have been lost. It fails on a node whose
// disk is an old copy. key signs the epoch; it must be secret, and the same on all nodes.
func (g *Guard) Check(ctx context.Context, p *peers.Peers, key []byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.key = key
	if !g.opts.Clustered {
		v, s, err := g.judgeAlone(ctx)
		if err != nil {
			return err
		}
		return g.record(ctx, s, v)
	}
	v, s, err := g.judgeInCluster(ctx, p)
	if err == nil {
		err = g.record(ctx, s, v)
	}
	if err == nil {
		g.stampDisk(ctx, p)
	}
	return err
}

// Recheck is Check for a standalone server whose nats-server was restarted within the process. The process
// knows every sequence that a client has, so the epoch goes on unless the stream lacks one.
func (g *Guard) Recheck(ctx context.Context) error {
	seen := g.watermark.position()
	if seen.epochHash == 0 { // Check has not run
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.checked = false
	g.lastSeen = seen
	v, s, err := g.judgeAlone(ctx)
	if err != nil {
		return err
	}
	v.begins = v.loss != ""
	return g.record(ctx, s, v)
}

// record replaces the evidence only when the verdict is on disk, so a start that is interrupted leaves the
// decision to the next one.
func (g *Guard) record(ctx context.Context, s State, v verdict) error {
	if v.begins {
		err := g.beginEpoch(ctx, s, v)
		switch {
		case err == nil:
			if s, err = g.opts.Stream.Current(ctx); err != nil {
				return err
			}
		case v.loss != "" || v.doubtful || ctx.Err() != nil:
			return err
		default: // a full disk must not prevent serving
			g.owesEpoch = true
			g.opts.Logger.Warn("cannot record this start yet", "error", err)
		}
	}
	g.doubtful = false
	g.suspicion = ""
	g.blocks = blockTimes{}
	g.handledLossAt = history.WritesLostAt(s.Metadata)
	g.checked = true
	g.suspect.Store(false)
	g.serving.Store(true)
	g.watermark.advanceTo(s)
	if err := g.writeMarker(); err != nil { // a full disk must not prevent serving
		g.opts.Logger.Warn("cannot record that the server is running; a power cut may go unnoticed until this succeeds", "error", err)
	}
	return nil
}

// RecordedLoss reports whether this process has found at a start that acknowledged writes may be lost.
func (g *Guard) RecordedLoss() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.recordedLoss
}

// writeMarker syncs the data of earlier runs, and writes this run's marker and watermark files.
func (g *Guard) writeMarker() error {
	g.markerCurrent = false
	if err := errors.Join(g.opts.Stream.SyncStore(), g.watermark.open(g.path(watermarkFile))); err != nil {
		return err
	}
	m := marker{Boot: bootID(), SyncAlways: g.opts.SyncAlways, Handled: g.handledLossAt}
	m.SyncsBeforeReply = g.opts.SyncsBeforeReply && !g.opts.Clustered // a cluster does not sync statuses
	if err := m.write(g.path(markerFile)); err != nil {
		return err
	}
	g.markerCurrent = true
	_ = os.Remove(g.leftoverPath()) // it usually does not exist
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
		g.opts.Logger.Warn("cannot record a clean stop; the next start may fail open runs", "error", err)
	}
}
