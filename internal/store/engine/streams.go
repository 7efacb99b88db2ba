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
	StreamCheckpoints = "MARKS"       // positions of resumable connections, kept for a few minutes
	StreamRuns        = "RUNS"        // state and text of runs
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

	directoryMaxBytes = 256 << 20
	keysMaxBytes      = 32 << 20

	revocationsMaxBytes = 64 << 20

	// A checkpoint is valid for two minutes after its connection ends, and an unchanged one is
	// rewritten once a minute.
	checkpointsMaxAge   = 3*time.Minute + 15*time.Second
	checkpointsMaxBytes = 128 << 20
)

// statusStream returns the configuration of STATUS without limits, which come from
// Options.Retention.
func statusStream() jetstream.StreamConfig {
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
	}
}

func auditStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamAudit,
		Description: "denials and other security events",
		Subjects:    []string{"audit.*"},
		Storage:     jetstream.FileStorage,
		Discard:     jetstream.DiscardOld,
		MaxAge:      AuditMaxAge,
		MaxBytes:    AuditMaxBytes,
		DenyDelete:  true,
		DenyPurge:   true,
		AllowDirect: true,
	}
}

func auditAdminStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamAuditAdmin,
		Description: "what administrators have done, kicks and revocations",
		Subjects:    []string{"audit.admin.*"},
		Storage:     jetstream.FileStorage,
		Discard:     jetstream.DiscardOld,
		MaxAge:      auditAdminMaxAge,
		MaxBytes:    auditAdminMaxBytes,
		Duplicates:  auditAdminDuplicateWindow,
		DenyDelete:  true,
		DenyPurge:   true,
		AllowDirect: true,
	}
}

func checkpointsStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamCheckpoints,
		Description: "how far resumable connections have everything",
		Subjects:    []string{"marks.*"},
		Storage:     jetstream.FileStorage,
		Compression: jetstream.S2Compression,
		Discard:     jetstream.DiscardOld,
		MaxAge:      checkpointsMaxAge,
		MaxBytes:    checkpointsMaxBytes,
		AllowDirect: true,
	}
}

// runsStream returns the configuration of RUNS. It has no limits, because package runs deletes
// whole runs.
func runsStream() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:        StreamRuns,
		Description: "state and text of runs",
		Subjects:    []string{"run.*.*.*"},
		Storage:     jetstream.FileStorage,
		AllowRollup: true,
		AllowDirect: true,
	}
}

func directoryBucket() jetstream.KeyValueConfig {
	return jetstream.KeyValueConfig{
		Bucket:      BucketDirectory,
		Description: "conversations: owner, members, categories",
		Storage:     jetstream.FileStorage,
		History:     1,
		MaxBytes:    directoryMaxBytes,
	}
}

func keysBucket() jetstream.KeyValueConfig {
	return jetstream.KeyValueConfig{
		Bucket:      BucketKeys,
		Description: "named keys of operators, viewers and services",
		Storage:     jetstream.FileStorage,
		History:     1,
		MaxBytes:    keysMaxBytes,
	}
}

func revocationsBucket() jetstream.KeyValueConfig {
	return jetstream.KeyValueConfig{
		Bucket:      BucketRevoked,
		Description: "users who are blocked, tokens that count no more",
		Storage:     jetstream.FileStorage,
		History:     1,
		MaxBytes:    revocationsMaxBytes,
	}
}

// totalStreamBytes returns the sum of all streams' size limits.
func totalStreamBytes(r streams.Retention) int64 {
	return r.MaxBytes + AuditMaxBytes + auditAdminMaxBytes + checkpointsMaxBytes + directoryMaxBytes + keysMaxBytes + revocationsMaxBytes
}

// BucketStream returns the name of the stream that backs a key-value bucket.
func BucketStream(bucket string) string { return "KV_" + bucket }

// stateStreams returns the names of the streams in account STATE.
func stateStreams() []string {
	return []string{StreamAudit, StreamAuditAdmin, StreamCheckpoints, StreamRuns, BucketStream(BucketDirectory), BucketStream(BucketKeys), BucketStream(BucketRevoked)}
}
