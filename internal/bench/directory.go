package bench

import (
	"cmp"
	"fmt"
	"io"
	"time"
)

// DirectoryOptions configure RunDirectory.
type DirectoryOptions struct {
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Postgres is the URL of a database in which the benchmark may create and drop a schema.
	Postgres string
	// The Conversations are divided evenly among the Users. Each has an owner and one member.
	Conversations, Users int
	// Logins is the number of users that log in, and AtOnce the number of concurrent logins.
	Logins, AtOnce int
	// Log receives the server logs. Nil discards them.
	Log io.Writer
}

// DefaultDirectoryOptions returns options for a run of about half a minute.
func DefaultDirectoryOptions() DirectoryOptions {
	return DirectoryOptions{Conversations: 50_000, Users: 10_000, Logins: 5000, AtOnce: 8}
}

// Validate reports the first option that is missing or out of range.
func (o DirectoryOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		require(o.Postgres != "", "no database: pass its URL with -postgres, for example postgres:///scratch"),
		checkRange(o.Users, "users", 2, 1_000_000),
		checkRange(o.Conversations, "conversations", o.Users, 10_000_000),
		checkRange(o.Logins, "logins", 1, o.Users),
		checkRange(o.AtOnce, "concurrent logins", 1, 100))
}

// DirectoryReport is the result of RunDirectory.
type DirectoryReport struct {
	Options DirectoryOptions
	Kinds   []DirectoryRow
}

// DirectoryRow is the result for one kind of directory.
type DirectoryRow struct {
	Kind          string
	Ready         time.Duration // startup time of the server
	Before, After int           // resident memory in bytes, before and after the logins
	Rate          float64       // logins per second, each including its first SUB
	P50, P99      time.Duration // latency of the first SUB, which queries the directory
}

// Print writes the report as a Markdown table.
func (r DirectoryReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%d conversations of %d users, %d logins, %d concurrent\n\n", r.Options.Conversations, r.Options.Users, r.Options.Logins, r.Options.AtOnce)
	t := newTable(w, "directory | ready after ms | MiB when ready | MiB after the logins | logins/s | SUB p50 ms | SUB p99 ms")
	for _, k := range r.Kinds {
		t.row("%s | %d | %d | %d | %.0f | %.2f | %.2f", k.Kind, k.Ready.Milliseconds(), k.Before>>20, k.After>>20, k.Rate, millis(k.P50), millis(k.P99))
	}
	return t.Flush()
}
