package bench

import (
	"cmp"
	"fmt"
	"io"
	"time"
)

// ReplayOptions configure Replay.
type ReplayOptions struct {
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Stream is the number of statuses stored before the measurement. Replayed of them, spread
	// evenly over the stream, belong to the conversation that is read.
	Stream, Replayed int
	// Readers is the number of clients that read that conversation's history in a loop.
	Readers int
	// Live is the workload whose latency is measured with and without the readers.
	Live Row
	// Duration is the length of each of the two phases of a round.
	Duration time.Duration
	// Rounds is the number of rounds.
	Rounds int
	// Log receives progress and the server's log. Nil discards them.
	Log io.Writer
}

// maxReplayed is the highest limit that a history request may have.
const maxReplayed = 10_000

// DefaultReplayOptions returns options that read 10,000 statuses out of a million, with the
// first of Rows as the live workload.
func DefaultReplayOptions() ReplayOptions {
	return ReplayOptions{Stream: 1_000_000, Replayed: maxReplayed, Readers: 1, Live: Rows()[0], Duration: 10 * time.Second, Rounds: 4}
}

// Validate reports the first option that is missing or out of range.
func (o ReplayOptions) Validate() error {
	return cmp.Or(
		o.Live.Validate(),
		requireStatuswire(o.Statuswire != ""),
		require(o.Live.Subjects == 1, "%d live subjects: use 1", o.Live.Subjects),
		checkRange(o.Replayed, "statuses to read", 1, maxReplayed),
		checkRange(o.Stream, "statuses in the stream", o.Replayed, 2_000_000),
		checkRange(o.Readers, "readers", 1, 50),
		checkDuration("duration", o.Duration, 100*time.Millisecond),
		checkRounds(o.Rounds))
}

// ReplayReport is the result of Replay.
type ReplayReport struct {
	Options ReplayOptions
	// Resident memory of the server in bytes: before the first history read, at its peak during
	// the reads, and after the last round.
	Before, Peak, After int
	Rounds              []ReplayRound
}

// ReplayRound is the result of one round.
type ReplayRound struct {
	// Quiet is the live latency without the readers, and Reading with them.
	Quiet, Reading Delivery
	// Replays has the duration of each history read. All were complete and in order.
	Replays []time.Duration
}

// Delivery is the latency of live messages, from the publish call to the client's read.
type Delivery struct {
	P50, P99, Max time.Duration
	Others        float64 // share of the machine's CPU time that was unavailable to the benchmark, 0 to 1
}

// Print writes the report as a Markdown table and a summary.
func (r ReplayReport) Print(w io.Writer) error {
	o := r.Options
	fmt.Fprintf(w, "replay of %d statuses of one conversation out of %d, %d at a time, during %d msg/s to %d sockets (%d rounds of %v each)\n\n",
		o.Replayed, o.Stream, o.Readers, o.Live.Rate, o.Live.Sockets, o.Rounds, o.Duration)
	var quiet, reading []Delivery
	var replays []time.Duration
	ratios := "" // listed per round, because the first one reads into memory that the server has not used yet
	for _, round := range r.Rounds {
		quiet = append(quiet, round.Quiet)
		reading = append(reading, round.Reading)
		replays = append(replays, round.Replays...)
		ratios += fmt.Sprintf(" %.2f", float64(round.Reading.P99)/float64(round.Quiet.P99))
	}
	t := newTable(w, "live delivery | p50 ms | p99 ms | max ms | others")
	p99Millis := func(d Delivery) float64 { return millis(d.P99) }
	row := func(name string, rounds []Delivery) {
		t.row("%s | %s | %s | %s | %.0f %%", name, spreadOf(rounds, func(d Delivery) float64 { return millis(d.P50) }).format(2),
			spreadOf(rounds, p99Millis).format(2), spreadOf(rounds, func(d Delivery) float64 { return millis(d.Max) }).format(2),
			medianOf(rounds, func(d Delivery) float64 { return 100 * d.Others }))
	}
	row("without replays", quiet)
	row("with replays", reading)
	seconds := spreadOf(replays, time.Duration.Seconds)
	fmt.Fprintf(t, "\np99 ratio with/without replays: median %.2f, per round:%s\n", ratiosOf(reading, quiet, p99Millis).median, ratios)
	fmt.Fprintf(t, "%d replays, all complete and in order, %.2f s each (%.2f-%.2f), %.0f statuses per second\n",
		len(replays), seconds.median, seconds.min, seconds.max, float64(o.Replayed)/seconds.median)
	fmt.Fprintf(t, "server memory: %d MiB before, at most %d MiB while replays ran, %d MiB after\n", r.Before>>20, r.Peak>>20, r.After>>20)
	return t.Flush()
}
