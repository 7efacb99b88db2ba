package bench

import (
	"io"
	"time"
)

// RunRecoveryOptions configure RunRunRecovery. All but Before and Log are required.
type RunRecoveryOptions struct {
	Statuswire string   // path of the binary
	Before     string   // path of an older binary to compare with
	Rows       []string // of "waiting", "ended", "failover" and "readers"
	Waiting    int      // runs that wait for an answer during a restart
	Ended      int      // runs that end just before a restart
	Open       int      // runs that are streaming when the leader is killed
	Readers    int      // concurrent readers of one run
	TextBytes  int      // of that run
	Log        io.Writer
}

// DefaultRunRecovery returns the published workloads.
func DefaultRunRecovery() RunRecoveryOptions {
	return RunRecoveryOptions{
		Rows:    []string{"waiting", "ended", "failover", "readers"},
		Waiting: 10_000, Ended: 30_000, Open: 3000, Readers: 150, TextBytes: 4_000_000,
	}
}

// RunRecoveryReport is the result of RunRunRecovery.
type RunRecoveryReport struct {
	Restarts  []RunRestart
	Failovers []RunFailover
	Reads     []RunReads
}

// RunRestart is the cost of a start, until the server has served a run.
type RunRestart struct {
	Server, Workload string
	CPU, Elapsed     time.Duration
	RSSBytes         int
}

// RunFailover holds times since the leader of STATUS was killed.
type RunFailover struct {
	Server string
	Open   int
	Plain  time.Duration // a plain status is acknowledged
	// Elected is when RUNS has a leader too, whose election is independent.
	Elected         time.Duration
	FirstRun, Every time.Duration // a delta is acknowledged, of one run and of each
}

// RunReads is the result of concurrent reads of one run.
type RunReads struct {
	Server, Path    string
	Readers, Served int
	CPU, Elapsed    time.Duration
	PeakRSSBytes    int
}

// Print writes a Markdown table for each kind of workload.
func (r RunRecoveryReport) Print(w io.Writer) (err error) {
	section := func(rows int, header string, row func(t table, i int)) {
		if rows == 0 || err != nil {
			return
		}
		t := newTable(w, header)
		for i := range rows {
			row(t, i)
		}
		if err = t.Flush(); err == nil {
			_, err = io.WriteString(w, "\n")
		}
	}
	section(len(r.Restarts), "restart with | server | CPU | elapsed | memory", func(t table, i int) {
		m := r.Restarts[i]
		t.row("%s | %s | %.2f s | %.2f s | %d MiB", m.Workload, m.Server, m.CPU.Seconds(), m.Elapsed.Seconds(), m.RSSBytes>>20)
	})
	section(len(r.Failovers), "failover with | server | plain status | RUNS has a leader | first delta | a delta of every run", func(t table, i int) {
		m := r.Failovers[i]
		t.row("%d open runs | %s | %.2f s | %+.2f s | %+.2f s | %+.2f s", m.Open, m.Server, m.Plain.Seconds(),
			(m.Elected - m.Plain).Seconds(), (m.FirstRun - m.Plain).Seconds(), (m.Every - m.Plain).Seconds())
	})
	section(len(r.Reads), "readers of one run | server | served | peak memory | CPU | elapsed", func(t table, i int) {
		m := r.Reads[i]
		t.row("%s | %s | %d of %d | %d MiB | %.1f s | %.1f s", m.Path, m.Server, m.Served, m.Readers, m.PeakRSSBytes>>20, m.CPU.Seconds(), m.Elapsed.Seconds())
	})
	return err
}
