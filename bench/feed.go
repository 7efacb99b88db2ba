package bench

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// FeedOptions are the settings of RunFeed.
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

// Validate reports a missing or out-of-range option.
func (o FeedOptions) Validate() error {
	switch {
	case o.Statuswire == "":
		return errors.New("no binary to measure: build it with `make build`")
	case o.Users < 1 || o.Users > 1000:
		return fmt.Errorf("%d users: use 1 to 1000", o.Users)
	case o.Conversations < 1 || o.Conversations > 200:
		return fmt.Errorf("%d conversations: use 1 to 200", o.Conversations)
	}
	return nil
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
	_, err := fmt.Fprintf(w, "| feeds | conversations each | KiB per user | MiB before | MiB after opening | MiB held |\n|---|---|---|---|---|---|\n| %d | %d | %d | %d | %d | %d |\n",
		r.Options.Users, r.Options.Conversations, (r.Held-r.Before)/r.Options.Users/1024, r.Before>>20, r.Opened>>20, r.Held>>20)
	return err
}
