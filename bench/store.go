package bench

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// StoreOptions configure the benchmark of reads from large stores.
type StoreOptions struct {
	// Statuswire is the path of the binary.
	Statuswire string
	// Conversations has the size of each store.
	Conversations []int
	// Reads is how many random conversations each round joins and reads.
	Reads int
	// Rounds is the number of rounds. Each begins with a restart.
	Rounds int
	// Keep is a directory in which the stores are kept for the next run; "" for none.
	Keep string
	// Log receives progress and the server's log. Nil discards it.
	Log io.Writer
}

// Each conversation gets its statuses in bursts. A burst is written for all conversations before
// the next one begins, so a conversation's bursts are half a store apart.
const (
	storeBursts     = 2
	storeBurstSize  = 10
	storeCategories = 4
)

// DefaultStore is what docs/reference/benchmarks.md shows.
func DefaultStore() StoreOptions {
	return StoreOptions{Conversations: []int{10_000, 100_000}, Reads: 100, Rounds: 3}
}

// Validate reports what is missing or out of range.
func (o StoreOptions) Validate() error {
	for _, n := range o.Conversations {
		if n < 1 || n > 200_000 { // more would exceed the default retention
			return fmt.Errorf("%d conversations: use 1 to 200000", n)
		}
	}
	switch {
	case o.Statuswire == "":
		return errors.New("no binary to measure: build it with `make build`")
	case o.Reads < 1 || o.Rounds < 1:
		return errors.New("reads and rounds must be at least 1")
	}
	return nil
}

// StoreReport has one row for each store.
type StoreReport []StoreRow

// StoreRow is the result for one store.
type StoreRow struct {
	Conversations int
	Bytes         int64 // of the data directory
	Rounds        []StoreRound
}

// StoreRound is one round.
type StoreRound struct {
	Join, History time.Duration // medians
	Slowest       time.Duration // history read
	Started, RSS  int           // resident bytes before and after the reads
}

// Print writes the medians of the rounds as a Markdown table.
func (r StoreReport) Print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	fmt.Fprintln(t, "| conversations\t| store MiB\t| join p50 ms\t| history p50 ms\t| slowest history ms\t| RSS at start MiB\t| RSS after reads MiB\t|")
	fmt.Fprintln(t, "|---\t|---\t|---\t|---\t|---\t|---\t|---\t|")
	for _, row := range r {
		median := func(of func(StoreRound) float64) float64 { return spreadOf(figuresOf(row.Rounds, of)).median }
		fmt.Fprintf(t, "| %d\t| %d\t| %.2f\t| %.2f\t| %.0f\t| %.0f\t| %.0f\t|\n", row.Conversations, row.Bytes>>20,
			median(func(m StoreRound) float64 { return micros(m.Join) / 1000 }),
			median(func(m StoreRound) float64 { return micros(m.History) / 1000 }),
			median(func(m StoreRound) float64 { return micros(m.Slowest) / 1000 }),
			median(func(m StoreRound) float64 { return float64(m.Started >> 20) }),
			median(func(m StoreRound) float64 { return float64(m.RSS >> 20) }))
	}
	return t.Flush()
}
