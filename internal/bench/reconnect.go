package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// StormOptions configure RunStorm, the reconnect benchmark: all clients lose their connection
// at once, and then reconnect at once.
type StormOptions struct {
	// Clients is the number of clients, and Subjects the number of conversations. Each client
	// subscribes to one conversation, which only its user can access.
	Clients, Subjects int
	// Missed is the number of statuses published per subject while the clients are disconnected.
	Missed int
	// Live is the total number of statuses per second while the clients reconnect.
	Live int
	// Rest is how long the clients are idle before they are disconnected.
	Rest time.Duration
	// Rounds is the number of measurements for each server and kind of outage.
	Rounds int
	// Contenders are the servers and recovery methods to measure.
	Contenders []Contender
	// Statuswire and Centrifugo are the paths of the binaries. Before is the optional path of a
	// second Statuswire binary, which is measured with "resume" and "history".
	Statuswire, Centrifugo, Before string
	// Log receives progress and the server logs. Nil discards them.
	Log io.Writer
}

// DefaultStorm returns the options used for docs/reference/benchmarks.md.
func DefaultStorm() StormOptions {
	return StormOptions{Clients: 2000, Subjects: 1000, Missed: 10, Live: 100, Rest: 4 * time.Second, Rounds: 3, Contenders: Contenders()}
}

// maxClientsPerUser keeps each user within the server's default limits.
const maxClientsPerUser = 10

// Validate reports the first option that is missing or out of range.
func (o StormOptions) Validate() error {
	measures := func(server string) bool {
		return slices.ContainsFunc(o.Contenders, func(c Contender) bool { return c.Server == server })
	}
	return cmp.Or(
		require(len(o.Contenders) > 0, "no server selected"),
		requireStatuswire(o.Statuswire != "" || !measures(Statuswire)),
		requireCentrifugo(o.Centrifugo != "" || !measures(Centrifugo)),
		checkRange(o.Clients, "clients", 1, 10_000),
		require(o.Subjects <= o.Clients && o.Clients <= maxClientsPerUser*o.Subjects, "%d subjects for %d clients: use 1 to %d clients for each", o.Subjects, o.Clients, maxClientsPerUser),
		checkRange(o.Missed, "missed statuses", 1, 1000),
		checkRange(o.Live, "live statuses per second", 0, 10_000),
		checkDuration("rest", o.Rest, 0),
		checkRounds(o.Rounds))
}

// contenders returns Contenders with the entries for Before added, in the order of the report.
func (o StormOptions) contenders() (all []Contender) {
	for _, c := range o.Contenders {
		all = append(all, c)
		if o.Before != "" && c.Server == Statuswire && c != statuswirePosition {
			all = append(all, Contender{Before, c.Recovery})
		}
	}
	return all
}

// Calamity is the kind of outage that disconnects the clients.
type Calamity string

// The kinds of outage.
const (
	Cut     Calamity = "cut"     // all connections are reset, as in a network failure; the server keeps running
	Restart Calamity = "restart" // the server is stopped and started
)

// Contender is a server and the method by which its clients recover missed statuses.
type Contender struct{ Server, Recovery string }

// The servers and recovery methods that RunStorm supports.
var (
	statuswirePosition = Contender{Statuswire, "position"} // as @statuswire/client: SUB with a position, then the history if necessary
	StatuswireResume   = Contender{Statuswire, "resume"}   // unmodified NATS clients, recognized by their connection name
	StatuswireHistory  = Contender{Statuswire, "history"}  // clients that request edge.<c>.history
	CentrifugoRecovery = Contender{Centrifugo, "recovery"}
)

// Contenders returns all supported servers and recovery methods.
func Contenders() []Contender {
	return []Contender{statuswirePosition, StatuswireResume, StatuswireHistory, CentrifugoRecovery}
}

// StormReport is the result of RunStorm.
type StormReport struct {
	Options StormOptions
	Rows    []StormRow
}

// StormRow holds the results for one kind of outage on one server.
type StormRow struct {
	Contender Contender
	Calamity  Calamity
	Rounds    []StormMeasurement
}

// StormMeasurement is the result of one round.
type StormMeasurement struct {
	CaughtUp       int           // number of clients that received all statuses they had missed
	All            time.Duration // from the first dial until the last client has caught up
	P50, P99       time.Duration // from a client's own dial until it has caught up
	Slowest        time.Duration // the maximum of those times
	CPU            time.Duration // the server's CPU time during All
	Doubles        int           // number of duplicate deliveries
	Others, Stolen float64       // as in Measurement
}

// Print writes the report as a Markdown table.
func (r StormReport) Print(w io.Writer) error {
	o := r.Options
	fmt.Fprintf(w, "%d clients on %d subjects, %d missed statuses each, %d msg/s meanwhile (%d rounds)\n\n", o.Clients, o.Subjects, o.Missed, o.Live, o.Rounds)
	t := newTable(w, "server | recovery | storm | caught up | total ms | client p50 ms | p99 ms | slowest ms | server CPU ms | ms CPU per client | duplicates | others")
	for _, row := range r.Rows {
		cpu := spreadOf(row.Rounds, func(m StormMeasurement) float64 { return millis(m.CPU) })
		t.row("%s | %s | %s | %.0f | %s | %.0f | %.0f | %.0f | %s | %.2f | %.0f | %.0f %%", row.Contender.Server, row.Contender.Recovery, row.Calamity,
			spreadOf(row.Rounds, func(m StormMeasurement) float64 { return float64(m.CaughtUp) }).min,
			spreadOf(row.Rounds, func(m StormMeasurement) float64 { return millis(m.All) }).format(0),
			medianOf(row.Rounds, func(m StormMeasurement) float64 { return millis(m.P50) }),
			medianOf(row.Rounds, func(m StormMeasurement) float64 { return millis(m.P99) }),
			medianOf(row.Rounds, func(m StormMeasurement) float64 { return millis(m.Slowest) }),
			cpu.format(0), cpu.median/float64(o.Clients),
			medianOf(row.Rounds, func(m StormMeasurement) float64 { return float64(m.Doubles) }),
			medianOf(row.Rounds, func(m StormMeasurement) float64 { return 100 * (m.Others + m.Stolen) }))
	}
	return t.Flush()
}
