package bench

import (
	"cmp"
	"fmt"
	"io"
	"time"
)

// OverloadOptions configure RunOverload. Row.Rate is ignored. Only Statuswire is measured for
// several Rounds, and the one with the median delivered rate is reported.
type OverloadOptions struct {
	Options
	// Rates are the offered statuses per second. Each gets a new server.
	Rates []int
	// NoReply makes the NATS publishers ask for no acknowledgement, so they cannot be rejected.
	NoReply bool
	// Window, if not 0, limits the unacknowledged statuses per NATS publisher, as JetStream clients do.
	Window int
}

// DefaultOverload returns the defaults of the overload benchmark.
func DefaultOverload() OverloadOptions {
	return OverloadOptions{
		Options: Options{
			Row:     Row{Name: "overload", Sockets: 1000, Subjects: 1000},
			Servers: []string{Statuswire, JetStream, Centrifugo}, Publishers: 4,
			Duration: 5 * time.Second, WarmUp: time.Second, Rounds: 3,
		},
		Rates: []int{5000, 10_000, 20_000, 30_000, 40_000, 50_000, 80_000},
	}
}

// Validate reports the first option that is missing or out of range.
func (o OverloadOptions) Validate() error {
	err := cmp.Or(require(len(o.Rates) > 0, "no rates"), checkRange(o.Publishers, "publishers", 1, 100),
		require(o.Row.Subjects > 1, "at least 2 subjects are needed: one stays quiet"))
	for _, rate := range o.Rates {
		o.Row.Rate = rate
		err = cmp.Or(err, o.validate(Statuswire, Before, JetStream, Centrifugo))
	}
	return err
}

// OverloadPoint is the result of one server at one rate.
type OverloadPoint struct {
	Server string
	// Statuses per second during the load. Sent is below Offered if the publishers were blocked.
	Offered, Sent, Delivered, Rejected float64
	// P99 is the latency of the delivered statuses, and the others that of a quiet conversation
	// with its own NATS publisher.
	P99, QuietP50, QuietP99 time.Duration
	// Drain is the time from the end of the load until all was delivered or rejected, or until the
	// benchmark gave up on Missing statuses.
	Drain   time.Duration
	Missing int
	Memory  int // peak resident bytes
}

// OverloadReport is the result of RunOverload.
type OverloadReport []OverloadPoint

// Print writes a Markdown table.
func (r OverloadReport) Print(w io.Writer) error {
	t := newTable(w, "server | offered/s | sent/s | delivered/s | rejected/s | p99 ms | quiet p50 / p99 ms | drained after, s | missing then | MiB")
	for _, p := range r {
		quiet := "-"
		if p.QuietP99 > 0 {
			quiet = fmt.Sprintf("%.0f / %.0f", millis(p.QuietP50), millis(p.QuietP99))
		}
		t.row("%s | %.0f | %.0f | %.0f | %.0f | %.0f | %s | %.2f | %d | %d", p.Server, p.Offered, p.Sent, p.Delivered, p.Rejected,
			millis(p.P99), quiet, p.Drain.Seconds(), p.Missing, p.Memory>>20)
	}
	return t.Flush()
}
