// Package loadtest implements `statuswire bench`: it loads a running server with real clients in
// temporary conversations, and reports throughput, latency and losses. Package bench, which
// starts its own servers to compare them, shares Schedule, ForEach and FirstError.
package loadtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// Scenario is a kind of load.
type Scenario string

// The scenarios.
const (
	Broadcast Scenario = "broadcast" // all sockets follow one conversation
	Private   Scenario = "private"   // each socket follows its own conversation
	Reconnect Scenario = "reconnect" // like Private, but all sockets disconnect, miss statuses and reconnect at once
)

// Options describe the load.
type Options struct {
	Scenario Scenario
	Sockets  int
	// Prefix is the prefix of all conversation ids. It comes from NewPrefix.
	Prefix string
	// Rate is the number of statuses published per second, in total. Reconnect ignores it.
	Rate int
	// Duration is how long statuses are published. Reconnect ignores it.
	Duration time.Duration
	// Progress is called with short progress messages, never concurrently. It may be nil.
	Progress func(text string)
}

// NewPrefix returns a prefix that no existing conversation has.
func NewPrefix() string { return "bench-" + strings.ToLower(rand.Text()[:12]) + "-" }

const (
	// socketsPerUser stays well below the default of limits.connections_per_user.
	socketsPerUser = 10
	maxSockets     = socketsPerUser * directory.MaxMembers
)

// Validate reports the first value that is out of range, naming its command-line flag.
func (o Options) Validate() error {
	switch {
	case o.Scenario != Broadcast && o.Scenario != Private && o.Scenario != Reconnect:
		return fmt.Errorf("unknown scenario %s: use broadcast, private or reconnect", status.Quote(string(o.Scenario)))
	case o.Sockets < 1 || o.Sockets > maxSockets:
		return fmt.Errorf("--sockets is %d: it must be 1 to %d", o.Sockets, maxSockets)
	case o.Rate < 1 || o.Rate > 1_000_000:
		return fmt.Errorf("--rate is %d: it must be 1 to 1000000", o.Rate)
	case o.Duration < 100*time.Millisecond || o.Duration > 24*time.Hour:
		return fmt.Errorf("--duration is %v: it must be 100ms to 24h", o.Duration)
	}
	return nil
}

// Users returns the number of users that the load needs. With fewer, sockets share users.
func (o Options) Users() int {
	if o.Scenario == Broadcast {
		return (o.Sockets + socketsPerUser - 1) / socketsPerUser
	}
	return o.Sockets
}

// User is an identity that sockets log in with.
type User struct {
	ID    status.UserID
	Token string
}

// Target is the server under load.
type Target struct {
	// Create and Delete manage the test's conversations. Create must refuse an id that exists.
	Create func(context.Context, directory.Conversation) error
	Delete func(context.Context, status.ConversationID) error
	// Service is a connection that may publish statuses.
	Service *nats.Conn
	// WebSocket is the URL that the sockets connect to, with the additional options in Dial.
	WebSocket string
	Dial      []nats.Option
	// Users are assigned to the sockets round-robin. At least one is required.
	Users []User
}
