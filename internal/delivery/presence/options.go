package presence

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options configures a Tracker. A zero field selects its default.
type Options struct {
	// Node is this node's name in the cluster: at most 128 bytes of UTF-8 without control
	// characters. A node that restarts under the same name immediately replaces its previous
	// incarnation. Required.
	Node string
	// Grace is how long a connection still counts after it has left, and how long a node's
	// members still count after it has stopped. Default 5 s.
	Grace time.Duration
	// SnapshotInterval is how often a node sends a heartbeat. A node that is silent for 3.5
	// intervals is considered down. It must be the same on all nodes. Default 5 s.
	SnapshotInterval time.Duration
	// Settle is how long a node waits after starting, to discover other nodes, before it
	// announces. Default 1 s.
	Settle time.Duration
	// Spacing is the minimum time between two announcements of one conversation. Changes within
	// that time are combined. Default 250 ms.
	Spacing time.Duration
	// ConfirmAfter is how long after a conversation's last change the announcer sends the full
	// list again. It should exceed 3.5 times SnapshotInterval, so that the list also reaches
	// subscribers affected by a network failure too short to be detected. Default 20 s.
	ConfirmAfter time.Duration
	// RepeatEvery is the interval at which the announcer then repeats the list of a non-empty
	// conversation. Default 5 min.
	RepeatEvery time.Duration
	// MaxMembers limits the entries per node, where an entry is a user in a conversation.
	// Further entries are not listed, and are counted in Stats.Overflow. Default 200,000.
	MaxMembers int
	// MaxNodes limits the number of other nodes, and may be at most 4096. Default 64.
	MaxNodes int
	// Logger receives warnings and node discoveries. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options. Node has no default.
func DefaultOptions() Options {
	return Options{
		Grace:            5 * time.Second,
		SnapshotInterval: 5 * time.Second,
		Settle:           time.Second,
		Spacing:          250 * time.Millisecond,
		ConfirmAfter:     20 * time.Second,
		RepeatEvery:      5 * time.Minute,
		MaxMembers:       200_000,
		MaxNodes:         64,
		Logger:           slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error that lists every invalid value.
func (o Options) Validate() error {
	errs := []error{
		options.ZeroOrAtLeast("presence: grace", o.Grace, time.Millisecond),
		options.ZeroOrAtLeast("presence: snapshot interval", o.SnapshotInterval, time.Millisecond),
		options.ZeroOrAtLeast("presence: settle", o.Settle, time.Millisecond),
		options.ZeroOrAtLeast("presence: spacing", o.Spacing, time.Millisecond),
		options.ZeroOrAtLeast("presence: confirmation delay", o.ConfirmAfter, time.Millisecond),
		options.ZeroOrAtLeast("presence: repeat interval", o.RepeatEvery, time.Millisecond),
	}
	if o.MaxMembers < 0 || o.MaxNodes < 0 || o.MaxNodes > maxLost {
		errs = append(errs, fmt.Errorf("presence: max members is %d and max nodes is %d: neither may be negative, and max nodes must not exceed %d", o.MaxMembers, o.MaxNodes, maxLost))
	}
	if o.Node != "" && !validNode(o.Node) {
		errs = append(errs, fmt.Errorf("presence: node %.200q: use at most %d bytes of UTF-8 without control characters", o.Node, maxNodeBytes))
	}
	return errors.Join(errs...)
}

// nodeTimeout returns how long a node may be silent before it is considered down.
func (o Options) nodeTimeout() time.Duration { return 3*o.SnapshotInterval + o.SnapshotInterval/2 }
