// Package snapshot exports a stream from a running JetStream and restores it, preserving the
// sequences, timestamps, subjects and headers of its messages.
//
//	Take ◀── chunks, each acknowledged ── $JS.API.STREAM.SNAPSHOT.<stream>
//	Put  ──── chunks, each acknowledged ─▶ $JS.API.STREAM.RESTORE.<stream>
//
// The format is that of nats-server 2.15.2: an S2-compressed archive of the stream's state, its
// messages in order, and an end marker. Reader and Writer implement it, so that a restore can
// append one stream to another or advance the next sequence.
//
// The format omits the stream's creation time, so the server treats a restored stream as new.
// Callers that need that time store it separately.
//
// internal/ops/backup combines several snapshots into a backup file.
package snapshot
