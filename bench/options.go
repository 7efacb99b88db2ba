package bench

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// Names of the servers, in the order of the report.
const (
	Floor           = "floor"
	RawNATS         = "nats"
	Statuswire      = "statuswire"
	Before          = "before" // another binary of Statuswire
	Centrifugo      = "centrifugo"
	CentrifugoRedis = "centrifugo-redis"
	Compressed      = "compressed" // Statuswire with permessage-deflate
	Phoenix         = "phoenix"    // Statuswire with Phoenix clients
	HTTP            = "http"       // Statuswire, published to with one HTTP request per status
	NDJSON          = "ndjson"     // Statuswire, published to with NDJSON streams
)

// Row is one kind of traffic.
type Row struct {
	Name        string
	Sockets     int
	Subjects    int // a message goes to one of them in turn; each socket has one
	Rate        int // messages a second, all subjects together
	StatusBytes int // statuses are padded to this size; 0 leaves them at 185 bytes
}

// Rows are the kinds of traffic that docs/reference/benchmarks.md shows.
func Rows() []Row {
	return []Row{
		{Name: "fanout", Sockets: 1000, Subjects: 1, Rate: 50},
		{Name: "busy", Sockets: 500, Subjects: 1, Rate: 300},
		{Name: "subjects", Sockets: 1000, Subjects: 1000, Rate: 5000},
	}
}

// deliveries is how many sockets get one message. Validate keeps it whole.
func (r Row) deliveries() int { return r.Sockets / r.Subjects }

func (r Row) String() string {
	if r.Subjects == 1 {
		return fmt.Sprintf("%s: %d msg/s to %d sockets", r.Name, r.Rate, r.Sockets)
	}
	return fmt.Sprintf("%s: %d msg/s on %d subjects, %d sockets", r.Name, r.Rate, r.Subjects, r.Sockets)
}

// Validate says what is out of range.
func (r Row) Validate() error {
	switch {
	case r.Sockets < 1 || r.Sockets > 10_000:
		return fmt.Errorf("%d sockets: use 1 to 10000", r.Sockets)
	case r.Subjects < 1 || r.Sockets%r.Subjects != 0:
		return fmt.Errorf("%d subjects for %d sockets: the sockets must divide evenly among the subjects", r.Subjects, r.Sockets)
	case r.StatusBytes < 0 || r.StatusBytes > 4096:
		return fmt.Errorf("statuses of %d bytes: use at most 4096", r.StatusBytes)
	case r.Rate < 1 || r.Rate > 100_000:
		return fmt.Errorf("%d messages per second: use 1 to 100000", r.Rate)
	}
	return nil
}

// Options are the settings of one run.
type Options struct {
	// Row is the traffic.
	Row Row
	// Servers are those that are measured, in the order of the report, beside Before.
	// None: Floor, RawNATS and Statuswire.
	Servers []string
	// Statuswire is the path of the binary that is measured.
	Statuswire string
	// Before is the path of another binary of Statuswire, measured as well; "" for
	// none.
	Before string
	// Centrifugo is the path of its binary.
	Centrifugo string
	// Redis is the path of redis-server, for CentrifugoRedis.
	Redis string
	// TLS has the crowd come by TLS, which Statuswire and Centrifugo end themselves.
	TLS bool
	// Self is the program that becomes a floor or a nats-server when it is called
	// with the arguments "serve" and a name, and answers them by calling Serve. Only
	// these two need it.
	Self string
	// Duration is how long each server is measured in each round.
	Duration time.Duration
	// WarmUp is how long each server gets the same traffic before the first round.
	WarmUp time.Duration
	// Rounds is how often each server is measured.
	Rounds int
	// Log takes what is going on, and what the servers say. Nil discards it.
	Log io.Writer

	variant string // the server's name, or "" for the defaults
}

// errNoCentrifugo is for a run that measures it.
var errNoCentrifugo = errors.New("no Centrifugo binary: build it with `make .tools/bin/centrifugo`")

// servers are all that are measured.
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

// Validate says what is missing or out of range.
func (o Options) Validate() error {
	return o.validate(Floor, RawNATS, Statuswire, Before, Centrifugo, CentrifugoRedis, Compressed, Phoenix)
}

// validate is Validate for a benchmark that supports the known servers.
func (o Options) validate(known ...string) error {
	if err := o.Row.Validate(); err != nil {
		return err
	}
	servers := o.servers()
	for _, name := range servers {
		if !slices.Contains(known, name) {
			return fmt.Errorf("unknown server %q", name)
		}
	}
	switch {
	case o.TLS && (slices.Contains(servers, Floor) || slices.Contains(servers, RawNATS)):
		return errors.New("only statuswire and centrifugo are measured over TLS")
	case o.Statuswire == "":
		return errors.New("no binary to measure: build it with `make build`")
	case o.Centrifugo == "" && (slices.Contains(servers, Centrifugo) || slices.Contains(servers, CentrifugoRedis)):
		return errNoCentrifugo
	case o.Redis == "" && slices.Contains(servers, CentrifugoRedis):
		return errors.New("no redis-server: install it with `make redis`")
	case o.Self == "" && (slices.Contains(servers, Floor) || slices.Contains(servers, RawNATS)):
		return errors.New("no executable for the baseline servers (Self is empty)")
	case o.Duration < 100*time.Millisecond || o.Duration > time.Hour:
		return fmt.Errorf("duration %v: use 100ms to 1h", o.Duration)
	case o.WarmUp < 0 || o.WarmUp > time.Hour:
		return fmt.Errorf("warm-up %v: use 0s to 1h", o.WarmUp)
	case o.Rounds < 1 || o.Rounds > 1000:
		return fmt.Errorf("%d rounds: use 1 to 1000", o.Rounds)
	}
	return nil
}
