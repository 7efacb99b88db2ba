package presence

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Options of a Tracker. Zero means the default everywhere.
type Options struct {
	// Node names this node among the others, at most 128 bytes of UTF-8 without
	// control characters. A node that keeps its name over a restart replaces its
	// old self at once. Required.
	Node string
	// Grace is how long a connection that left still counts, and how long the
	// members of a node that said bye do. Default 5 s.
	Grace time.Duration
	// SnapshotInterval is how often a node sends its snapshot. A node from which
	// nothing came for three and a half of them is gone. All nodes must have the
	// same. Default 5 s.
	SnapshotInterval time.Duration
	// Settle is how long a node listens after its start before it announces.
	// Default 1 s.
	Settle time.Duration
	// Spacing is the least time between two announcements of one conversation;
	// changes within it go together. Default 250 ms.
	Spacing time.Duration
	// ConfirmAfter is how long after the last change of a conversation the
	// announcer sends its whole list once more. It should be more than three and
	// a half SnapshotIntervals: then it also reaches watchers behind a failure of
	// the network that was too short to be noticed. Default 20 s.
	ConfirmAfter time.Duration
	// RepeatEvery is how often the announcer sends the list of a conversation in
	// which somebody is present, after that. Default 5 min.
	RepeatEvery time.Duration
	// MaxMembers bounds the entries (a user in a conversation) of one node. What
	// exceeds it is not shown, and counted in Stats.Overflow. Default 200,000.
	MaxMembers int
	// MaxNodes bounds the other nodes, at most 4096. Default 64.
	MaxNodes int
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults that the fields name; Node has none.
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

// Validate reports every value that cannot be used.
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

// missed is the silence after which a node is gone.
func (o Options) nodeTimeout() time.Duration { return 3*o.SnapshotInterval + o.SnapshotInterval/2 }
