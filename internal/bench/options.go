package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// Server names, for Options.Servers and in reports.
const (
	Floor           = "floor" // the baseline: only write(2) of the same bytes
	RawNATS         = "nats"
	JetStream       = "jetstream" // nats-server with a file stream that republishes
	Statuswire      = "statuswire"
	Before          = "before" // a second Statuswire binary
	Centrifugo      = "centrifugo"
	CentrifugoRedis = "centrifugo-redis"
	Compressed      = "compressed" // Statuswire with permessage-deflate
	Phoenix         = "phoenix"    // Statuswire with Phoenix clients
	HTTP            = "http"       // Statuswire, published to with one HTTP request per status
	NDJSON          = "ndjson"     // Statuswire, published to with NDJSON streams
)

// externalNATS names a Statuswire that is published to through another NATS server.
const externalNATS = "external-nats"

// httpBatches names a Statuswire that is published to with POST /v1/statuses.
const httpBatches = "batches"

// tokenClaim names a Statuswire without a directory, whose users' tokens list their conversations.
const tokenClaim = "claim"

// Row is a workload.
type Row struct {
	Name        string
	Sockets     int
	Subjects    int // messages go to the subjects round-robin; each socket subscribes to one
	Rate        int // total messages per second
	StatusBytes int // statuses are padded to this size; 0 leaves them at 185 bytes
}

// Rows returns the delivery workloads shown in docs/reference/benchmarks.md.
func Rows() []Row {
	return []Row{
		{Name: "fanout", Sockets: 1000, Subjects: 1, Rate: 50},
		{Name: "busy", Sockets: 500, Subjects: 1, Rate: 300},
		{Name: "subjects", Sockets: 1000, Subjects: 1000, Rate: 5000},
	}
}

// socketsPerSubject is also the number of deliveries per message. Validate ensures that the
// division has no remainder.
func (r Row) socketsPerSubject() int { return r.Sockets / r.Subjects }

func (r Row) messagesIn(d time.Duration) int { return int(float64(r.Rate) * d.Seconds()) }

func (r Row) String() string {
	if r.Subjects == 1 {
		return fmt.Sprintf("%s: %d msg/s to %d sockets", r.Name, r.Rate, r.Sockets)
	}
	return fmt.Sprintf("%s: %d msg/s on %d subjects, %d sockets", r.Name, r.Rate, r.Subjects, r.Sockets)
}

// Validate reports the first value that is out of range.
func (r Row) Validate() error {
	return cmp.Or(
		checkRange(r.Sockets, "sockets", 1, 20_000),
		require(r.Subjects >= 1 && r.Sockets%r.Subjects == 0, "%d subjects for %d sockets: the sockets must divide evenly among the subjects", r.Subjects, r.Sockets),
		checkRange(r.StatusBytes, "bytes per status", 0, 4096),
		checkRange(r.Rate, "messages per second", 1, 1_000_000))
}

// Options configure Run, RunPublish and RunTracing.
type Options struct {
	// Row is the workload.
	Row Row
	// Servers lists the servers to measure in addition to Before, in the order of the report.
	// The default is Floor, RawNATS and Statuswire.
	Servers []string
	// Statuswire is the path of the binary to measure.
	Statuswire string
	// Before is the optional path of a second Statuswire binary to compare with.
	Before string
	// Centrifugo is the path of the Centrifugo binary.
	Centrifugo string
	// Redis is the path of redis-server, for CentrifugoRedis.
	Redis string
	// Publishers is the number of NATS connections that publish to Statuswire and JetStream.
	// Zero means one.
	Publishers int
	// TLS makes the clients connect over TLS, which Statuswire and Centrifugo terminate.
	TLS bool
	// Self is the path of a program that passes the arguments after "serve" to Serve. Only Floor,
	// RawNATS and JetStream need it.
	Self string
	// Duration is how long each server is measured in each round.
	Duration time.Duration
	// WarmUp is how long each server gets the same traffic before the first round.
	WarmUp time.Duration
	// Rounds is the number of measurements of each server.
	Rounds int
	// Log receives progress and the server logs. Nil discards them.
	Log io.Writer
}

// DefaultLatency returns the options of the latency benchmark in docs/reference/benchmarks.md.
// Each subject has one socket, and the rate is too low for messages to be batched.
func DefaultLatency() Options {
	return Options{
		Row:      Row{Name: "latency", Sockets: 1000, Subjects: 1000, Rate: 1000},
		Servers:  []string{Centrifugo, Statuswire},
		Duration: 10 * time.Second, WarmUp: 3 * time.Second, Rounds: 5,
	}
}

// servers returns the names of all servers to measure.
func (o Options) servers() []string {
	names := o.Servers
	if len(names) == 0 {
		names = []string{Floor, RawNATS, Statuswire}
	}
	if o.Before != "" {
		names = append(slices.Clone(names), Before)
	}
	return names
}

// binary returns the path of the Statuswire binary for the named server.
func (o Options) binary(server string) string {
	if server == Before {
		return o.Before
	}
	return o.Statuswire
}

// Validate reports the first option that is missing or out of range.
func (o Options) Validate() error {
	return o.validate(Floor, RawNATS, JetStream, Statuswire, Before, Centrifugo, CentrifugoRedis, Compressed, Phoenix, httpBatches)
}

// validate is Validate for a benchmark that supports only the given servers.
func (o Options) validate(supported ...string) error {
	servers := o.servers()
	for _, name := range servers {
		if !slices.Contains(supported, name) {
			return fmt.Errorf("unknown server %q", name)
		}
	}
	hasBaseline := slices.Contains(servers, Floor) || slices.Contains(servers, RawNATS) || slices.Contains(servers, JetStream)
	hasRedis := slices.Contains(servers, CentrifugoRedis)
	hasCentrifugo := hasRedis || slices.Contains(servers, Centrifugo)
	return cmp.Or(
		o.Row.Validate(),
		require(!o.TLS || !hasBaseline, "only statuswire and centrifugo are measured over TLS"),
		requireStatuswire(o.Statuswire != ""),
		requireCentrifugo(o.Centrifugo != "" || !hasCentrifugo),
		require(o.Redis != "" || !hasRedis, "no redis-server: install it with `make redis`"),
		require(o.Self != "" || !hasBaseline, "no executable for the baseline servers (Self is empty)"),
		checkDuration("duration", o.Duration, 100*time.Millisecond),
		checkDuration("warm-up", o.WarmUp, 0),
		checkRounds(o.Rounds))
}
