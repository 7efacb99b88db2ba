package bench

import (
	"cmp"
	"io"
	"time"
)

// FeedOptions configure RunFeed.
type FeedOptions struct {
	// Statuswire is the path of the binary.
	Statuswire string
	// Users is the number of feeds. Each user owns Conversations conversations.
	Users, Conversations int
	// Settle is the pause before a memory reading. The server returns garbage to the
	// system only after 5 to 10 quiet seconds.
	Settle time.Duration
	// Log receives the server's log. Nil discards it.
	Log io.Writer
}

// Validate reports the first option that is missing or out of range.
func (o FeedOptions) Validate() error {
	return cmp.Or(requireStatuswire(o.Statuswire != ""), checkRange(o.Users, "users", 1, 1000), checkRange(o.Conversations, "conversations", 1, 200))
}

// FeedReport is the result of RunFeed.
type FeedReport struct {
	Options FeedOptions
	// Resident memory of the server in bytes: without feeds, right after the last one has
	// opened, and after FeedOptions.Settle.
	Before, Opened, Held int
}

// Print writes the report as a Markdown table.
func (r FeedReport) Print(w io.Writer) error {
	t := newTable(w, "feeds | conversations each | KiB per user | MiB before | MiB after opening | MiB held")
	t.row("%d | %d | %d | %d | %d | %d", r.Options.Users, r.Options.Conversations, (r.Held-r.Before)/r.Options.Users/1024, r.Before>>20, r.Opened>>20, r.Held>>20)
	return t.Flush()
}
