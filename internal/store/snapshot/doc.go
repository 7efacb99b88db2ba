// Package snapshot takes all that a stream stores out of JetStream while it runs, and
// puts it back: messages with their sequences, times, subjects and headers.
//
//	Take ◀── pieces, each acknowledged ── $JS.API.STREAM.SNAPSHOT.<stream>
//	Put  ──── pieces, each acknowledged ─▶ $JS.API.STREAM.RESTORE.<stream>
//
// A snapshot is what nats-server makes of a stream since 2.15.2: S2 around an archive of
// the stream's state, its messages in order, and a mark of the end. Reader and Writer
// know that form, so that a stream can come back otherwise than it was: behind another
// one, or with its next sequence further on.
//
// It does not hold when the stream was made, which earlier versions' did: a stream that is
// put back is a new one to the server. Who needs that keeps it beside the snapshot.
//
// internal/ops/backup makes a file of several.
package snapshot
