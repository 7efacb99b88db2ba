// Package backup saves the data of a running installation to one file and restores it. The
// file is a ZIP archive with one snapshot per stream and a manifest signed by the issuer key.
//
//	statuswire backup ──admin.backup.…──▶ Service ──internal/store/snapshot──▶ JetStream
//	                  ◀── one chunk per request ──┘
//
// Operators connect to a separate account and reach the streams only through Service. It
// accepts only files that this installation signed, so audit records cannot be forged, and
// restores each stream by a fixed rule:
//
//	STATUS               as in the file, with its starts; new sequences continue after the
//	                     highest one ever issued (sequence.go)
//	AUDIT, AUDIT_ADMIN   the file's records, followed by those written since
//	RUNS, directory      as in the file
//	keys, revocations    missing entries only; later changes win, so a revoked key stays revoked
//
// What the server has removed since the backup is left out of STATUS, RUNS and the directory
// (removals.go), unless the operator names it (bringback.go).
//
// A stream is replaced as a whole, and rolled back after a failure or a crash (swap.go). A
// bucket is written entry by entry (entries.go). Both replicate to every node of a cluster.
package backup
