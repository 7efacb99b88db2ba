package bench

import (
	"io"
	"time"
)

// CostsOptions configure RunCosts. All but Before, Settle and Log are required.
type CostsOptions struct {
	Statuswire string        // path of the binary
	Before     string        // path of an older binary to compare with
	Rows       []string      // of those in DefaultCosts, "backlog", "replicas" and "history"
	Waiting    int           // runs that wait during a restart or a failover
	Later      int           // statuses that their conversations get afterwards
	Inbox      int           // conversations of one user, each with an ended run
	TextBytes  int           // of each of those runs
	Settle     time.Duration // from the restart until the inbox opens, in which the server frees memory
	Hold       time.Duration // how long the inbox stays open
	Hung       int           // webhook events that time out
	Patience   time.Duration // how long the event after them, and bulk work, are awaited
	Batches    int           // concurrent arrays of zeros
	Log        io.Writer
}

// DefaultCosts returns the published workloads.
func DefaultCosts() CostsOptions {
	return CostsOptions{
		Rows:    []string{"restart", "failover", "inbox", "webhooks", "batches", "timeouts", "bulk", "queue-inbox", "idle-queues", "full"},
		Waiting: 100, Later: 300_000, Inbox: 200, TextBytes: 1_000_000, Settle: 11 * time.Second, Hold: 3 * time.Second,
		Hung: 40, Patience: 90 * time.Second, Batches: 40,
	}
}

// CostsReport is the result of RunCosts.
type CostsReport struct{ Costs []Cost }

// Cost is one figure of one server.
type Cost struct {
	Work, Figure, Server string
	Value                string // with its unit
}

// Print writes a Markdown table.
func (r CostsReport) Print(w io.Writer) error {
	t := newTable(w, "work | figure | server | value")
	for _, c := range r.Costs {
		t.row("%s | %s | %s | %s", c.Work, c.Figure, c.Server, c.Value)
	}
	return t.Flush()
}
