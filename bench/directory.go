package bench

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// DirectoryOptions are the settings of one run of RunDirectory.
type DirectoryOptions struct {
	// Statuswire is the path of the binary that is measured.
	Statuswire string
	// Postgres is the URL of a database in which a schema may be made and dropped.
	Postgres string
	// Conversations are shared out among the Users: each has as many, and is a member of
	// as many others.
	Conversations, Users int
	// Logins is how many of the users log in, AtOnce how many of them at a time.
	Logins, AtOnce int
	// Log takes what is going on, and what the servers say. Nil discards it.
	Log io.Writer
}

// DefaultDirectoryOptions take about half a minute.
func DefaultDirectoryOptions() DirectoryOptions {
	return DirectoryOptions{Conversations: 50_000, Users: 10_000, Logins: 5000, AtOnce: 8}
}

// Validate says what is missing or out of range.
func (o DirectoryOptions) Validate() error {
	switch {
	case o.Statuswire == "":
		return errors.New("no binary to measure: build it with `make build`")
	case o.Postgres == "":
		return errors.New("no database: pass its URL with -postgres, for example postgres:///scratch")
	case o.Users < 2 || o.Users > 1_000_000:
		return fmt.Errorf("%d users: use 2 to 1000000", o.Users)
	case o.Conversations < o.Users || o.Conversations > 10_000_000:
		return fmt.Errorf("%d conversations: use at most 10000000, and at least one for each of the %d users", o.Conversations, o.Users)
	case o.Logins < 1 || o.Logins > o.Users:
		return fmt.Errorf("%d logins: use 1 to %d, the number of users", o.Logins, o.Users)
	case o.AtOnce < 1 || o.AtOnce > 100:
		return fmt.Errorf("%d concurrent logins: use 1 to 100", o.AtOnce)
	}
	return nil
}

// DirectoryReport is what a run of RunDirectory has found.
type DirectoryReport struct {
	Options DirectoryOptions
	Kinds   []DirectoryRow
}

// DirectoryRow is what was found of one kind of directory.
type DirectoryRow struct {
	Kind          string
	Ready         time.Duration // from the start of the process
	Before, After int           // memory in bytes: when ready, and when all have logged in
	Rate          float64       // logins a second, each with its first SUB
	P50, P99      time.Duration // of that SUB, which asks the directory
}

// Print writes the report as a table of Markdown.
func (r DirectoryReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%d conversations of %d users, %d logins, %d concurrent\n\n", r.Options.Conversations, r.Options.Users, r.Options.Logins, r.Options.AtOnce)
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprintln(t, "| directory\t| ready after ms\t| MiB when ready\t| MiB after the logins\t| logins/s\t| SUB p50 ms\t| SUB p99 ms\t|")
	fmt.Fprintln(t, "|---\t|---\t|---\t|---\t|---\t|---\t|---\t|")
	for _, k := range r.Kinds {
		fmt.Fprintf(t, "| %s\t| %d\t| %d\t| %d\t| %.0f\t| %.2f\t| %.2f\t|\n",
			k.Kind, k.Ready.Milliseconds(), k.Before>>20, k.After>>20, k.Rate, micros(k.P50)/1000, micros(k.P99)/1000)
	}
	return t.Flush()
}
