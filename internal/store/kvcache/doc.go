// Package kvcache mirrors a JetStream key-value bucket in memory, with one typed value per key,
// and writes to it. `nats kv get BUCKET KEY` shows a value.
//
// The whole bucket is watched, so a lookup needs no round trip. A write is a compare-and-swap
// on the revision, and returns once the in-memory view shows it. It therefore takes effect at
// once on the same node, and within milliseconds on the others.
//
//	Edit ──compare and swap──▶ bucket ──watch──▶ view ──▶ Get, Page, Read
//	 ▲                                            │ └──▶ OnChange
//	 └────────── waits for its revision ──────────┘
//
// An entry that cannot be decoded is marked Broken, and its value is never logged. Unknown JSON
// fields survive a rewrite, so nodes of adjacent versions can share a bucket.
//
// A failed watch (lost connection, lost consumer, re-created bucket) is not resumed. The bucket
// is reloaded in full while the old view keeps serving, and the differences are reported, so no
// change is missed. Ready returns an error while the view may be stale.
//
// In a cluster, other nodes write to the bucket too (Options.Peers). Lookup asks the leader for
// keys that the view lacks, and Current waits for a reload after a process stall. Nodes also
// announce their writes, so a change applies everywhere within a second even if a watch fails.
//
// Its users are directory/kv, keyring and revocation in internal/auth.
package kvcache
