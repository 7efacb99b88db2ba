package bench

import (
	"cmp"
	"io"
	"time"
)

// StoreOptions configure the benchmark of reads from large stores.
type StoreOptions struct {
	// Statuswire is the path of the binary.
	Statuswire string
	// Before is the optional path of a second Statuswire binary, which reads the same stores.
	Before string
	// Centrifugo is the optional path of its binary. It keeps the same statuses in memory, so it is
	// not restarted, and has one round.
	Centrifugo string
	// Conversations has the size of each store.
	Conversations []int
	// Reads is how many random conversations each round joins and reads.
	Reads int
	// Rounds is the number of rounds. Each begins with a restart.
	Rounds int
	// Kill ends the server with SIGKILL before each restart.
	Kill bool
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

// DefaultStore returns the options used for docs/reference/benchmarks.md.
func DefaultStore() StoreOptions {
	return StoreOptions{Conversations: []int{10_000, 100_000}, Reads: 100, Rounds: 3}
}

// Validate reports the first option that is missing or out of range.
func (o StoreOptions) Validate() error {
	for _, n := range o.Conversations {
		if err := checkRange(n, "conversations", 1, 200_000); err != nil { // more would exceed the default retention
			return err
		}
	}
	return cmp.Or(requireStatuswire(o.Statuswire != ""), require(o.Reads >= 1 && o.Rounds >= 1, "reads and rounds must be at least 1"))
}

// StoreReport has one row for each store and server.
type StoreReport []StoreRow

// StoreRow is the result for one store.
type StoreRow struct {
	Server        string
	Conversations int
	Bytes         int64 // size of the data directory
	Rounds        []StoreRound
}

// StoreRound is the result of one round.
type StoreRound struct {
	Join, History time.Duration // median latencies
	Slowest       time.Duration // the slowest history read
	Started, RSS  int           // resident bytes before and after the reads
}

// Print writes the medians of the rounds as a Markdown table.
func (r StoreReport) Print(w io.Writer) error {
	t := newTable(w, "conversations | server | store MiB | join p50 ms | history p50 ms | slowest history ms | RSS at start MiB | RSS after reads MiB")
	for _, row := range r {
		t.row("%d | %s | %d | %.2f | %.2f | %.0f | %.0f | %.0f", row.Conversations, row.Server, row.Bytes>>20,
			medianOf(row.Rounds, func(m StoreRound) float64 { return millis(m.Join) }),
			medianOf(row.Rounds, func(m StoreRound) float64 { return millis(m.History) }),
			medianOf(row.Rounds, func(m StoreRound) float64 { return millis(m.Slowest) }),
			medianOf(row.Rounds, func(m StoreRound) float64 { return float64(m.Started >> 20) }),
			medianOf(row.Rounds, func(m StoreRound) float64 { return float64(m.RSS >> 20) }))
	}
	return t.Flush()
}
