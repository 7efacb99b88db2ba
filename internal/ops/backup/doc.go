// Package backup takes what an installation has stored into one file, while it runs, and
// puts it back.
//
//	statuswire backup ──admin.backup.…──▶ Service ──internal/store/snapshot──▶ JetStream
//	       │ ◀── one piece for each request ──┘
//	       ▼
//	     FILE: a ZIP archive of one snapshot for each stream, and a manifest that the
//	           installation's issuer has signed
//
// Operators ask from an account of their own, and reach nothing but this service: it
// believes a file only if the installation itself has written it, so that nobody can make
// up a record of the audit, and puts the streams back by rules of its own:
//
//	STATUS               as in the file, with its epoch; the sequences go on behind all that
//	                     were given out (sequence.go)
//	AUDIT, AUDIT_ADMIN   the file's records, then those that were written since
//	directory            as in the file
//	keys, revocations    what is not there any more; what was written since holds: a key that
//	                     was ended does not come back
//
// A stream is replaced as a whole, and what was there comes back when that fails, or the
// process is killed (swap.go); a bucket is written entry by entry (entries.go).
// Every node of a cluster sees both by itself.
package backup
