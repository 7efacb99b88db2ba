package bench

import (
	"fmt"
	"io"
	"time"
)

// Report is the result of Run or RunPublish.
type Report struct {
	Row      Row
	Rounds   int
	Duration time.Duration // measurement time per server and round
	Servers  []ServerReport
}

// ServerReport holds the results of one server.
type ServerReport struct {
	Name        string
	Bytes       int // bytes received per delivery
	SocketBytes int // resident memory per idle socket
	Rounds      []Measurement
}

// Measurement is the result of one server in one round.
type Measurement struct {
	PerDelivery time.Duration // user and system CPU time of the server
	P50, P99    time.Duration // latency from the publish call to the client's read
	P999, Max   time.Duration // 99.9th percentile and maximum of that latency
	Rate        float64       // messages per second
	Others      float64       // share of the machine's CPU time used by unrelated processes, 0 to 1
	Stolen      float64       // share of the machine's CPU time stolen by the hypervisor, 0 to 1
}

func (m Measurement) cpuMicros() float64     { return micros(m.PerDelivery) }
func (m Measurement) p50Millis() float64     { return millis(m.P50) }
func (m Measurement) p99Millis() float64     { return millis(m.P99) }
func (m Measurement) rate() float64          { return m.Rate }
func (m Measurement) othersPercent() float64 { return 100 * (m.Others + m.Stolen) }

func (r Report) cpuRatio(s ServerReport) spread {
	base := r.Servers[0].Rounds
	ratio := ratiosOf(s.Rounds, base, Measurement.cpuMicros)
	ratio.median = medianOf(s.Rounds, Measurement.cpuMicros) / medianOf(base, Measurement.cpuMicros)
	return ratio
}

// Print writes the CPU time per delivery as a Markdown table.
func (r Report) Print(w io.Writer) error {
	fmt.Fprintf(w, "%s (%d rounds of %v)\n\n", r.Row, r.Rounds, r.Duration)
	t := newTable(w, "server | µs CPU per delivery | × "+r.Servers[0].Name+" | p50 ms | p99 ms | bytes | KiB per socket | msg/s | others")
	for _, s := range r.Servers {
		t.row("%s | %s | %s | %.1f | %.1f | %d | %d | %.0f | %.0f %%", s.Name,
			spreadOf(s.Rounds, Measurement.cpuMicros).format(2), r.cpuRatio(s).format(2),
			medianOf(s.Rounds, Measurement.p50Millis), medianOf(s.Rounds, Measurement.p99Millis), s.Bytes, s.SocketBytes>>10,
			medianOf(s.Rounds, Measurement.rate), medianOf(s.Rounds, Measurement.othersPercent))
	}
	return t.Flush()
}

// PrintLatency writes the latencies as a Markdown table. Each round's p99 is compared with the
// first server's in the same round.
func (r Report) PrintLatency(w io.Writer) error {
	fmt.Fprintf(w, "%s (%d rounds of %v)\n\n", r.Row, r.Rounds, r.Duration)
	base := r.Servers[0]
	t := newTable(w, "server | p50 ms | p99 ms | p99.9 ms | max ms | p99 × "+base.Name+" | µs CPU per delivery | CPU × "+base.Name+" | msg/s | others")
	for _, s := range r.Servers {
		t.row("%s | %.2f | %s | %.2f | %.1f | %s | %.1f | %.2f | %.0f | %.0f %%", s.Name,
			medianOf(s.Rounds, Measurement.p50Millis), spreadOf(s.Rounds, Measurement.p99Millis).format(2),
			medianOf(s.Rounds, func(m Measurement) float64 { return millis(m.P999) }),
			medianOf(s.Rounds, func(m Measurement) float64 { return millis(m.Max) }),
			ratiosOf(s.Rounds, base.Rounds, Measurement.p99Millis).format(2),
			medianOf(s.Rounds, Measurement.cpuMicros), r.cpuRatio(s).median,
			medianOf(s.Rounds, Measurement.rate), medianOf(s.Rounds, Measurement.othersPercent))
	}
	return t.Flush()
}
