package metrics

import "time"

// Sources are called at each scrape, possibly from several goroutines. The metrics of a nil
// source are omitted. The stats types are declared here because this package must not import
// the components.
type Sources struct {
	// Ready reports whether /readyz passes.
	Ready func() bool
	// Running reports whether the sources below may be called. Default: always.
	Running func() bool

	Gateway     func() GatewayStats
	Fanout      func() FanoutStats
	Callout     func() CalloutStats
	Intake      func() IntakeStats
	Edge        func() map[string]EndpointStats // by endpoint name
	Audit       func() AuditStats
	Checkpoints func() CheckpointStats
	Runs        func() RunStats
	Webhooks    func() []WebhookStats
	// ExternalNATS returns false unless an external NATS is configured.
	ExternalNATS func() (ExternalNATSStats, bool)
	// LogOmitted returns the number of suppressed log lines.
	LogOmitted func() uint64
	Storage    func() StorageStats
	// Certificates returns the certificates that the server presents.
	Certificates func() []CertificateExpiry
	Nodes        func() NodeStats
	// MissingDataNodes returns false unless this is a data node of a cluster.
	MissingDataNodes func() (int, bool)
	// Directory returns false unless an external directory is configured.
	Directory func() (DirectoryStats, bool)
	// RemovedEarly counts the statuses that retention.max_bytes has removed, and those that were trimmed.
	RemovedEarly func() (oldest, trimmed uint64)
	// Polling reports whether only periodic checks find the changes of a PostgreSQL directory. ok is false unless
	// notifications are configured.
	Polling func() (polling, ok bool)
	// Server returns the statistics of the embedded NATS server. On error, statuswire_nats_up
	// is 0 and the other server metrics are omitted.
	Server func() (ServerStats, error)
}

// GatewayStats holds the values of gateway.Stats that are read at scrape time.
type GatewayStats struct {
	Credentials int    // tokens with a cached grant
	IdleGrants  int    // cached grants without a connection
	IdleBytes   int    // memory used by idle grants
	Links       uint64 // callout connections opened for login decisions
	LinksKept   int64  // currently open callout connections
	SlowCloses  uint64 // sockets closed because they read too slowly
	Shed        uint64 // low-priority statuses dropped for slow clients
	Sheltered   int    // bytes queued for slow clients
	Resumed     uint64 // subscriptions resumed from an earlier connection's position

	HTTPConnections, HTTPConnectionsLimit int    // current and maximum, including WebSockets
	HTTPWaits                             uint64 // connections and requests delayed by the rate limit
}

// FanoutStats holds the values of fanout.Stats that are read at scrape time.
type FanoutStats struct {
	Topics   int    // subjects with an upstream subscription
	Upstream int    // subscriptions on the fan-out connection
	Limit    int    // maximum for Upstream; 0 means unlimited
	Doubles  uint64 // duplicate statuses dropped
	Mended   uint64 // statuses fetched to fill sequence gaps
	Replayed uint64 // statuses replayed from the stream to one subscription
	Failed   uint64 // failed gap recoveries and replays

	CatchingUp int // subscriptions that are replaying missed statuses

	Kept         int    // subjects without subscribers, kept for reconnecting clients
	TailStatuses int    // statuses in the replay cache
	TailBytes    int    // memory used by the replay cache
	Hits, Misses uint64 // resumed subscriptions served from the cache and from the stream
	Recalled     uint64 // statuses replayed from the cache
}

// CalloutStats mirrors authcallout.Stats.
type CalloutStats struct {
	Granted uint64
	Denied  map[string]uint64 // by cause; the set of causes is bounded
	Foreign uint64            // ignored requests from other nodes
	Queued  int               // requests waiting for a worker
}

// IntakeStats mirrors intake.Stats.
type IntakeStats struct {
	Received   uint64
	Forwarded  uint64
	Refused    map[string]uint64 // by error name, as in status.Errors
	Unanswered uint64
	Dropped    uint64
	Repeated   uint64
	Waiting    int
	Overloaded time.Duration
}

// EndpointStats mirrors edge.EndpointStats.
type EndpointStats struct {
	Answered, Refused uint64
	DurationTotal     time.Duration
}

// AuditStats mirrors audit.Stats.
type AuditStats struct {
	Recorded, Lost, Overflowed, Records, Retries uint64
	Open                                         int

	Acts ActionStats // administrative actions
}

// ActionStats mirrors audit.ActionStats.
type ActionStats struct {
	Recorded, Written, Lost, Retries uint64
	Waiting                          int
}

// CheckpointStats combines the statistics of the checkpoint store and its writer.
type CheckpointStats struct {
	Keys, Away, Bytes                    int // current totals; Away counts the keys of closed connections
	Forgotten, Refused                   uint64
	Written, WrittenBytes, WriteFailures uint64
}

// StorageStats holds the statistics of the storage watchdog.
type StorageStats struct {
	Healthy  map[string]bool // whether each stream accepts writes
	Restarts uint64          // NATS server restarts after storage failures
}

// NodeStats mirrors peers.Stats.
type NodeStats struct {
	Self   string          // "" without a cluster
	Others map[string]bool // whether each node was seen recently, by name
}

// DirectoryStats holds the statistics of an external HTTP directory.
type DirectoryStats struct {
	Answered, Failed uint64
	Down             bool
}

// ServerStats holds the embedded NATS server's statistics, from Varz and Jsz.
type ServerStats struct {
	Connections      int    // currently open, including internal ones
	TotalConnections uint64 // connections since startup
	Subscriptions    int
	InMsgs, OutMsgs  int64
	InBytes          int64
	OutBytes         int64
	SlowConsumers    int64
	MemoryBytes      int64 // process memory

	StoreBytes       uint64 // JetStream, on disk
	StoreMemoryBytes uint64 // JetStream, in memory
	APIRequests      uint64 // JetStream API requests
	APIErrors        uint64

	Streams []StreamStats
}

// StreamStats is one stream's state.
type StreamStats struct {
	Name         string
	Messages     uint64
	Bytes        uint64
	Subjects     int // subjects with at least one message
	LastSequence uint64
	MaxBytes     int64         // 0: no limit
	MaxAge       time.Duration // 0: no limit
	OldestAge    time.Duration // 0: no message
}

// CertificateExpiry says when a certificate in use expires.
type CertificateExpiry struct {
	Use  string // the listener or connection
	File string
	End  time.Time
}
