package bench

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// SiegeOptions configure RunSiege, the hostile-load benchmark. It measures legitimate clients
// first alone, and then while one network tries to overload the server.
type SiegeOptions struct {
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Browsers is the number of legitimate clients, ten per conversation. Rate is the total
	// number of statuses per second.
	Browsers, Rate int
	// Logins is the number of additional legitimate clients per second that log in, subscribe
	// and disconnect.
	Logins int
	// Changes is the number of access changes that an administrator makes during the hostile load.
	Changes int
	// Hostile is the hostile load.
	Hostile Hostile
	// Self is the path of a program that passes the arguments after "serve" to Serve. It is run
	// as "serve strangers" to generate the hostile load. If it is empty, the hostile clients run
	// in the same process as the legitimate ones.
	Self string
	// Duration is the length of each phase.
	Duration time.Duration
	// Rest is the delay between the end of the hostile load and the last memory reading.
	Rest time.Duration
	// Log receives progress and the server's log. Nil discards them.
	Log io.Writer
}

// Hostile is the load from one IPv6 /64 network: from unauthenticated clients, and from users
// with valid tokens. Zero disables a kind of load.
type Hostile struct {
	JunkTokens   int // logins per second with forged tokens
	Origins      int // WebSocket upgrades per second from a disallowed origin
	Idle         int // connections that stay open and idle after one request
	HalfRequests int // connections that stay open with an incomplete request
	Pings        int // WebSocket pings per second on a logged-in user's sockets
	Joiners      int // sockets of one user that join in a loop; each reply has several hundred KiB
}

// DefaultSiege returns the defaults of the hostile-load benchmark.
func DefaultSiege() SiegeOptions {
	return SiegeOptions{
		Browsers: 100, Rate: 50, Logins: 2, Changes: 20,
		Hostile:  Hostile{JunkTokens: 300, Origins: 500, Idle: 1000, HalfRequests: 200, Pings: 5000, Joiners: 20},
		Duration: time.Minute, Rest: 30 * time.Second,
	}
}

// Validate reports the first option that is missing or out of range.
func (o SiegeOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		checkRange(o.Browsers, "browsers", 1, 1000),
		checkRange(o.Rate, "statuses per second", 1, 10_000),
		checkRange(o.Logins, "logins per second", 0, 100),
		checkRange(o.Changes, "access changes", 0, 1000),
		checkRange(o.Hostile.JunkTokens, "forged tokens per second", 0, 10_000),
		checkRange(o.Hostile.Origins, "disallowed origins per second", 0, 10_000),
		checkRange(o.Hostile.Idle, "idle connections", 0, 10_000),
		checkRange(o.Hostile.HalfRequests, "incomplete requests", 0, 10_000),
		checkRange(o.Hostile.Pings, "pings per second", 0, 100_000),
		checkRange(o.Hostile.Joiners, "joiners", 0, 20),
		checkDuration("duration", o.Duration, time.Second),
		checkDuration("rest", o.Rest, 0))
}

// SiegeReport is the result of RunSiege.
type SiegeReport struct {
	Options SiegeOptions
	// Calm is the phase without hostile load, and Siege the phase with it.
	Calm, Siege SiegePhase
	// Neighbour is the control phase, in which the hostile load goes to a second server on the
	// same machine. It shows how much of the slowdown comes from sharing the cores.
	Neighbour SiegePhase
	// Recorded is the number of access changes that have their own audit record.
	Recorded int
	// LogBytes is how much the server logged during the hostile load and the rest after it.
	LogBytes int
	// Resident memory of the server in bytes: before the hostile load, at its peak, and after
	// SiegeOptions.Rest.
	Before, Peak, After int
	// Attempts counts the hostile attempts. Each key has the form "kind: outcome".
	Attempts map[string]int
}

// SiegePhase holds the results of the legitimate clients in one phase.
type SiegePhase struct {
	Delivery    Delivery      // latency of the deliveries
	Deliveries  int           // number of statuses received
	Missing     int           // number of statuses that a client should have received but did not
	Disconnects int           // number of times a client lost its connection
	Logins      int           // number of successful logins
	Refused     []string      // errors of the failed logins
	LoginP50    time.Duration // from the dial until the subscription is confirmed
	LoginMax    time.Duration
	CPU         time.Duration // the server's CPU time
}

// Print writes the report as a Markdown table and a summary.
func (r SiegeReport) Print(w io.Writer) error {
	o := r.Options
	fmt.Fprintf(w, "%d legitimate clients, %d msg/s, %d logins/s, %d access changes; %v without and %v with hostile load\n\n",
		o.Browsers, o.Rate, o.Logins, o.Changes, o.Duration, o.Duration)
	t := newTable(w, "legitimate clients | deliveries | missing | p50 ms | p99 ms | max ms | logins | refused | login p50 ms | login max ms | server CPU | others")
	row := func(name string, p SiegePhase) {
		t.row("%s | %d | %d | %.2f | %.2f | %.2f | %d | %d | %.1f | %.1f | %.0f %% | %.0f %%",
			name, p.Deliveries, p.Missing, millis(p.Delivery.P50), millis(p.Delivery.P99), millis(p.Delivery.Max),
			p.Logins, len(p.Refused), millis(p.LoginP50), millis(p.LoginMax), 100*p.CPU.Seconds()/o.Duration.Seconds(), 100*p.Delivery.Others)
	}
	row("no hostile load", r.Calm)
	row("hostile load", r.Siege)
	row("load on another server", r.Neighbour)
	fmt.Fprintf(t, "\np99 ratio with/without hostile load: %.2f\n", float64(r.Siege.Delivery.P99)/float64(r.Calm.Delivery.P99))
	fmt.Fprintf(t, "access changes with their own audit record: %d of %d\nlog: %d KiB\n", r.Recorded, o.Changes, r.LogBytes>>10)
	fmt.Fprintf(t, "server memory: %d MiB before, at most %d MiB, %d MiB %v after the end (%.2f of before)\nhostile attempts:\n",
		r.Before>>20, r.Peak>>20, r.After>>20, o.Rest, float64(r.After)/float64(r.Before))
	for _, attempt := range slices.Sorted(maps.Keys(r.Attempts)) {
		fmt.Fprintf(t, "  %7d %s\n", r.Attempts[attempt], attempt)
	}
	return t.Flush()
}
