package runs

import (
	"context"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// Options are the limits. Zero means the default.
type Options struct {
	Open int // open runs per conversation, without the queued ones; default 100
	// Queued limits the queued runs per conversation. Default: 10,000, or Open if that is more.
	Queued       int
	Parts        int   // per run; default 256
	Questions    int   // per run; default 64
	TextBytes    int   // per run; default 4 MiB
	StorageBytes int64 // of all runs together; default 1 GiB
	// MaxAge is how long a run is kept after its end. Default: as long as STATUS keeps statuses.
	MaxAge time.Duration
}

const defaultQueued = 10_000

// DefaultOptions returns the default limits.
func DefaultOptions() Options {
	return Options{Open: 100, Parts: 256, Questions: 64, TextBytes: 4 << 20, StorageBytes: 1 << 30}
}

// Deps holds the dependencies of a Service. They are required unless noted otherwise.
type Deps struct {
	// Ingest is intake's connection, so that all statuses keep their order. Reads is
	// another one with the same permissions, and State is in account STATE.
	Ingest, Reads, State *nats.Conn
	Clustered            bool
	// IsLeader reports whether this node leads STATUS, and HasOwner whether any node subscribes
	// to StatusSubject.
	IsLeader, HasOwner func() bool
	// HasStateSubscriber reports whether any node subscribes to a subject of State.
	HasStateSubscriber func(subject string) bool
	// OnSequence, if set, is called with the sequence of a status before it is acknowledged.
	OnSequence func(uint64)
	// CheckWritable returns an error if STATUS cannot accept writes. It must not block.
	CheckWritable func() error
	// MayLackDeletions reports whether another node may have deleted what this one has. It must not
	// block, and is needed only in a cluster.
	MayLackDeletions func() bool
	// CheckSpace returns an error while the disk counts as full. Then only conversations are deleted.
	CheckSpace func() error
	// CheckPurge returns an error if the disk is too full to purge the messages of RUNS that match the filter.
	CheckPurge func(filter string) error
	// Commit returns when the writes that a stream has acknowledged would survive a power cut.
	Commit func(ctx context.Context, stream string) error
	// CommitsStatuses makes statuses and deltas wait for Commit, as records always do.
	CommitsStatuses bool
	// Disruption reports whether a server-side problem may be blocking heartbeats, and when all
	// other nodes were last known to be connected. That time is zero without other nodes.
	Disruption func() (disrupted bool, contact time.Time)
	// Nodes may be nil. Timeouts then ignore the messages that wait outside this package.
	Nodes Nodes
	// MayPublish reports whether a key that has published to the category used may also publish
	// to other. If key is empty, that must be true for every such key. It must not block.
	MayPublish func(key string, c status.ConversationID, used, other status.Category) bool
	// ReaderOf returns Sender.Reader for a NATS request.
	ReaderOf func(*nats.Msg) string
	// Authorize returns an error if the sender may not write to the conversation now. The owner
	// calls it just before it stores the event of a request, and before each retry of that
	// write.
	Authorize func(context.Context, status.ConversationID, Sender) *status.Error
	// Exists, if set, reports whether a conversation exists now, bypassing caches.
	Exists func(context.Context, status.ConversationID) (bool, error)
	// Cutoffs, if set, keeps the runs of a deleted conversation from the next one with its id.
	Cutoffs cutoff.Lookup
	// EarlierPeriods, if set, hides the runs of other users of an id. It must not block.
	EarlierPeriods func(status.ConversationID) *cutoff.Periods
	// Publishers returns Sender.PossibleKeys for a NATS request that arrives now. It may be nil.
	Publishers func(status.ConversationID, status.Category) []credential.Key
	// OnEvent, if set, is called on the owner for each event, after it is committed and before it is
	// published. It must commit what it stores. It may be repeated after a crash. An error ends the
	// owner's term, and the next owner calls it again.
	OnEvent func(context.Context, Event) error
	// DeliveredUpTo, if set, returns a time before which OnEvent got no answer or expiry of a question
	// that still awaits its delivery. Such runs do not expire before that time has passed their end.
	DeliveredUpTo func(context.Context) (time.Time, error)
	// LinkedUntil returns how long read-only links keep a run, or the zero time. It must not block.
	LinkedUntil func(c status.ConversationID, run string) time.Time
	// EndLinks, if set, ends the read-only links to runs that are about to be deleted.
	EndLinks func(ctx context.Context, c status.ConversationID, runs []string) error
	// ConnectManager opens a connection that may update STATUS and delete its messages. Ingest must
	// not have that permission, because it publishes to reply subjects that services choose.
	ConnectManager func() (*nats.Conn, error)
	// OnRejected, if set, is called for a NATS status that is rejected after Submit has taken it.
	// It must not block.
	OnRejected func(ingest.Rejection)
	Audit      func(audit.Event)
	Logger     *slog.Logger
}
