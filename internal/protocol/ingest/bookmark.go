package ingest

import "time"

// HeaderSource has the position that a stored status had in an external stream. No publisher can send it.
const HeaderSource = "Status-Source"

// BookmarkValidity is how long the reader of an external stream may write after it has confirmed its
// bookmark. A restore makes the bookmark unreadable for longer before it replaces the statuses.
const BookmarkValidity = 100 * time.Millisecond

// Bookmark is the stored position in an external stream. The zero value means that there is none.
type Bookmark struct {
	Data []byte
	// Seq is its sequence in RUNS, which can recur after a restore.
	Seq uint64
	// Restore identifies the restore that has written it. It is empty if the reader has.
	Restore string
}
