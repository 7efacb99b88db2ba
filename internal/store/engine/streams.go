package engine

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/streams"
)

// Names of the streams and buckets. The first is in account STATUS, the others in STATE.
const (
	StreamStatus      = "STATUS"      // every status, stored and republished on status.<c>.<cat>
	StreamAudit       = "AUDIT"       // security events; cannot be deleted or purged
	StreamAuditAdmin  = "AUDIT_ADMIN" // admin actions; separate so that other events cannot evict them
	StreamCheckpoints = "MARKS"       // positions of resumable connections
	StreamRuns        = "RUNS"        // state and text of runs
	StreamWebhooks    = "WEBHOOKS"    // events that a receiver has not accepted; only with Options.Webhooks
	BucketDirectory   = "directory"   // the conversations
	BucketKeys        = "keys"        // the named keys
	BucketRevoked     = "revocations" // blocked users and revoked tokens
)

const (
	// maxStoredBytes limits a stored status to a 64 KiB message plus headers.
	maxStoredBytes = 64<<10 + 8<<10

	duplicateWindow = 2 * time.Minute

	// internal/observability/audit uses both limits to keep the records written within
	// AuditMaxAge below AuditMaxBytes, even under a flood of unauthenticated clients.
	AuditMaxAge   = 90 * 24 * time.Hour
	AuditMaxBytes = 1 << 30

	auditAdminMaxAge   = 365 * 24 * time.Hour
	auditAdminMaxBytes = 1 << 30
	// An admin record is resent until it is acknowledged, however long that takes.
	auditAdminDuplicateWindow = time.Hour

	// WebhookBacklog limits the events that wait for one receiver. WebhookMaxAge only removes
	// those of a receiver that is no longer configured: package webhooks gives up sooner.
	WebhookBacklog = 100_000
	WebhookMaxAge  = 7 * 24 * time.Hour

	// A checkpoint is valid for up to a day after its connection ends, and an unchanged one is
	// rewritten twice a day. Package checkpoint deletes outdated records long before these limits.
	checkpointsMaxAge   = 48 * time.Hour
	checkpointsMaxBytes = 128 << 20
)

// statusStream returns the configuration of STATUS without limits, which come from
// Options.Retention.
func statusStream(isClustered bool) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamStatus,
		Description: "validated statuses, by conversation and category",
		Subjects:    []string{"ingest.*.*"},
		// Messages are stored under the public subject, and republished on it once stored.
		SubjectTransform: &jetstream.SubjectTransformConfig{Source: "ingest.*.*", Destination: "status.{{wildcard(1)}}.{{wildcard(2)}}"},
		RePublish:        &jetstream.RePublish{Source: "status.*.*", Destination: "status.{{wildcard(1)}}.{{wildcard(2)}}"},
		Storage:          jetstream.FileStorage,
		Discard:          jetstream.DiscardOld,
		MaxMsgSize:       maxStoredBytes,
		Duplicates:       duplicateWindow,
		AllowDirect:      true,
		// Fast batches keep the order of plain statuses through an election. See ADR 0066.
		AllowBatchPublish: isClustered,
	}
}

// logStream returns the configuration of a stream that drops its oldest records at its limits.
func logStream(name, subject string, maxAge time.Duration, maxBytes int64, description string) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: name, Description: description, Subjects: []string{subject}, MaxAge: maxAge, MaxBytes: maxBytes,
		Storage: jetstream.FileStorage, Discard: jetstream.DiscardOld, AllowDirect: true,
	}
}

func auditStream() jetstream.StreamConfig {
	c := logStream(StreamAudit, "audit.*", AuditMaxAge, AuditMaxBytes, "denials and other security events")
	c.DenyDelete = true
	c.DenyPurge = true
	return c
}

func auditAdminStream() jetstream.StreamConfig {
	c := logStream(StreamAuditAdmin, "audit.admin.*", auditAdminMaxAge, auditAdminMaxBytes, "what administrators have done, kicks and revocations")
	c.DenyDelete = true
	c.DenyPurge = true
	c.Duplicates = auditAdminDuplicateWindow
	return c
}

func checkpointsStream() jetstream.StreamConfig {
	c := logStream(StreamCheckpoints, "marks.*", checkpointsMaxAge, checkpointsMaxBytes, "how far resumable connections have everything")
	c.Compression = jetstream.S2Compression
	return c
}

// runsStream returns the configuration of RUNS. It has no limits, because package runs deletes
// whole runs.
func runsStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamRuns,
		Description: "state and text of runs",
		Subjects:    []string{"run.*.*.*"},
		Storage:     jetstream.FileStorage,
		AllowRollup: true, // an owner of release 0.9 sends rollups
		AllowDirect: true,
	}
}

// webhooksStream returns the configuration of WEBHOOKS, with a subject for each receiver. It has
// no limit that receivers share, so that a dead one cannot use up the space of the others.
func webhooksStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:                 StreamWebhooks,
		Description:          "events that a receiver has not accepted yet",
		Subjects:             []string{"webhook.*"},
		Storage:              jetstream.FileStorage,
		Retention:            jetstream.WorkQueuePolicy,
		MaxMsgsPerSubject:    WebhookBacklog,
		Discard:              jetstream.DiscardNew,
		DiscardNewPerSubject: true,
		MaxAge:               WebhookMaxAge,
		Duplicates:           duplicateWindow,
	}
}

// bucketConfig sets no limit, because a full bucket would reject the writes that take access away.
func bucketConfig(name string, description string) jetstream.KeyValueConfig {
	return jetstream.KeyValueConfig{Bucket: name, Description: description, Storage: jetstream.FileStorage, History: 1}
}

func directoryBucket() jetstream.KeyValueConfig {
	return bucketConfig(BucketDirectory, "conversations: owner, members, categories")
}

func keysBucket() jetstream.KeyValueConfig {
	return bucketConfig(BucketKeys, "named keys of operators, viewers and services")
}

func revocationsBucket() jetstream.KeyValueConfig {
	return bucketConfig(BucketRevoked, "users who are blocked, tokens that count no more")
}

// totalStreamBytes returns the sum of all streams' size limits.
func totalStreamBytes(r streams.Retention) int64 {
	return r.MaxBytes + AuditMaxBytes + auditAdminMaxBytes + checkpointsMaxBytes
}

// BucketStream returns the name of the stream that backs a key-value bucket.
func BucketStream(bucket string) string { return "KV_" + bucket }

// stateStreams returns the names of the streams that account STATE can have.
func stateStreams() []string {
	return []string{StreamAudit, StreamAuditAdmin, StreamCheckpoints, StreamRuns, StreamWebhooks, BucketStream(BucketDirectory), BucketStream(BucketKeys), BucketStream(BucketRevoked)}
}
