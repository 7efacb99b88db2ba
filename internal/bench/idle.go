package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// IdleOptions configure RunIdle.
type IdleOptions struct {
	// Rows are the workloads. Each row and round has its own servers. A row gets fewer sockets if
	// the descriptor limit requires it.
	Rows []IdleRow
	// Rounds is the number of measurements of each row.
	Rounds int
	// Servers lists the servers to measure in addition to Before, in the order of the report:
	// Centrifugo, Statuswire, or "claim" for Statuswire with access in the token.
	Servers []string
	// Statuswire and Centrifugo are the paths of the binaries. Before is the optional path of a
	// second Statuswire binary to compare with.
	Statuswire, Centrifugo, Before string
	// Redis is the path of redis-server. If it is set, Centrifugo is also measured with Redis.
	Redis string
	// Self is the path of a program that passes the arguments after "serve" to Serve. It is run
	// as "serve crowd" to hold the sockets.
	Self string
	// Log receives progress and the server logs. Nil discards them.
	Log io.Writer
}

// IdleRow is a workload of idle sockets.
type IdleRow struct {
	Name              string
	Sockets, Subjects int // the sockets are divided evenly among the subjects
	// Hold is how long the idle CPU usage is measured, after a sixth of that time for the work
	// that follows the logins. After is the delay between closing the sockets and the last memory
	// reading.
	Hold, After time.Duration
}

// IdleRows returns the workloads shown in docs/reference/benchmarks.md.
func IdleRows() []IdleRow {
	const hold = 150 * time.Second // six ping intervals and five check intervals
	return []IdleRow{
		{Name: "one", Sockets: 2000, Subjects: 1, Hold: hold, After: 10 * time.Second},
		{Name: "each", Sockets: 2000, Subjects: 2000, Hold: hold, After: 10 * time.Second},
		{Name: "held", Sockets: 20_000, Subjects: 20_000, Hold: hold, After: 10 * time.Second},
	}
}

// DefaultIdle returns the options used for docs/reference/benchmarks.md.
func DefaultIdle() IdleOptions {
	return IdleOptions{Rows: IdleRows(), Rounds: 3, Servers: []string{Centrifugo, Statuswire}}
}

func (r IdleRow) workload() Row {
	return Row{Name: r.Name, Sockets: r.Sockets, Subjects: r.Subjects, Rate: 1}
}

// Validate reports the first option that is missing or out of range.
func (o IdleOptions) Validate() error {
	for _, row := range o.Rows {
		if err := cmp.Or(row.workload().Validate(), checkDuration("hold", row.Hold, 0), checkDuration("after", row.After, 0)); err != nil {
			return fmt.Errorf("%s: %w", row.Name, err)
		}
	}
	for _, name := range o.Servers {
		if name != Statuswire && name != tokenClaim && name != Centrifugo {
			return fmt.Errorf("unknown server %q: use %s, %s or %s", name, Statuswire, tokenClaim, Centrifugo)
		}
	}
	return cmp.Or(
		require(len(o.Rows) > 0, "no workload selected"),
		require(len(o.Servers) > 0, "no server selected"),
		requireStatuswire(o.Statuswire != "" || !slices.Contains(o.Servers, Statuswire)),
		requireStatuswire(o.Statuswire != "" || !slices.Contains(o.Servers, tokenClaim)),
		requireCentrifugo(o.Centrifugo != "" || !slices.Contains(o.Servers, Centrifugo)),
		require(o.Self != "", "no executable for the client process (Self is empty)"),
		checkRounds(o.Rounds))
}

// IdleReport is the result of RunIdle.
type IdleReport struct {
	Options IdleOptions
	Crowds  []IdleCrowd
}

// IdleCrowd holds the results of one workload on one server.
type IdleCrowd struct {
	Row    IdleRow
	Server string
	Rounds []IdleMeasurement
}

// IdleMeasurement is the result of one round.
type IdleMeasurement struct {
	// Resident memory of the server in bytes: before the sockets are opened, at the end of
	// IdleRow.Hold, and at the end of IdleRow.After.
	Before, Held, After int
	PerLogin            time.Duration // the server's CPU time per opened socket
	Busy                float64       // the server's CPU usage while the sockets are idle; 1 is one core
}

func (m IdleMeasurement) heldMiB() float64   { return float64(m.Held) / (1 << 20) }
func (m IdleMeasurement) growthKiB() float64 { return float64(m.Held-m.Before) / 1024 }

// Print writes the report as a Markdown table. It then compares the two Statuswire binaries, if
// both were measured.
func (r IdleReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "idle sockets (%d rounds)\n\n", r.Options.Rounds)
	t := newTable(w, "row | sockets | subjects | held s | server | KiB per socket | MiB before | MiB held | MiB after | s after | ms CPU per login | CPU while held | µs CPU per socket and s")
	for _, c := range r.Crowds {
		t.row("%s | %d | %d | %.0f | %s | %s | %.0f | %.0f | %.0f | %.0f | %.2f | %.2f %% | %s", c.Row.Name, c.Row.Sockets, c.Row.Subjects, c.Row.Hold.Seconds(), c.Server,
			spreadOf(c.Rounds, func(m IdleMeasurement) float64 { return m.growthKiB() / float64(c.Row.Sockets) }).format(1),
			medianOf(c.Rounds, func(m IdleMeasurement) float64 { return float64(m.Before) / (1 << 20) }),
			medianOf(c.Rounds, IdleMeasurement.heldMiB),
			medianOf(c.Rounds, func(m IdleMeasurement) float64 { return float64(m.After) / (1 << 20) }), c.Row.After.Seconds(),
			medianOf(c.Rounds, func(m IdleMeasurement) float64 { return millis(m.PerLogin) }),
			medianOf(c.Rounds, func(m IdleMeasurement) float64 { return 100 * m.Busy }),
			spreadOf(c.Rounds, func(m IdleMeasurement) float64 { return 1e6 * m.Busy / float64(c.Row.Sockets) }).format(1))
	}
	for _, before := range r.Crowds {
		for _, now := range r.Crowds {
			if before.Server == Before && now.Server == Statuswire && before.Row == now.Row {
				fmt.Fprintf(t, "\n%s: %.2f × before per socket, %.2f × before in total\n", now.Row.Name,
					medianOf(now.Rounds, IdleMeasurement.growthKiB)/medianOf(before.Rounds, IdleMeasurement.growthKiB),
					medianOf(now.Rounds, IdleMeasurement.heldMiB)/medianOf(before.Rounds, IdleMeasurement.heldMiB))
			}
		}
	}
	return t.Flush()
}
