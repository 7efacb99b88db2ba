// Package follow implements `statuswire tail`. It reads a conversation as a user over HTTP, or as
// an operator over NATS, resumes after failures, and prints each status once.
package follow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// Source is a way to read a conversation: see NewHTTPSource and NewNATSSource.
type Source interface {
	history(context.Context, query) (page, error)
	// live passes new statuses to f until it fails. A later call resumes.
	live(ctx context.Context, f *follower) error
	// runs returns the reply to a get or a list.
	runs(context.Context, status.RunRequest) ([]byte, error)
}

// maxSeenCategories is the server's limit on query.Seen.
const maxSeenCategories = 64

// query selects the statuses after a position, or the Last ones that are not deltas.
type query struct {
	After  uint64            `json:"after,omitempty"`
	Epoch  string            `json:"epoch,omitempty"`
	Seen   map[string]uint64 `json:"seen,omitempty"` // later positions of categories; only over NATS
	Last   int               `json:"last,omitempty"`
	Deltas bool              `json:"deltas"`
}

type page struct {
	entries   []entry
	NextAfter uint64 `json:"next_after"`
	Epoch     string `json:"epoch"`
	More      bool   `json:"more"`
	Truncated uint64 `json:"truncated"`
}

type entry struct {
	Seq    uint64          `json:"seq"`
	Status json.RawMessage `json:"status"`
}

// Printer is an output format: see JSONPrinter and NewTextPrinter.
type Printer interface {
	// begin is called first, with the statuses other than deltas that will be printed from history.
	begin(ctx context.Context, upcoming []entry) error
	// print may be called again with the same entry after a temporary error.
	print(context.Context, entry) error
	// gap is called when statuses may be missing. After a reset, sequences begin again.
	gap(reset bool)
}

// JSONPrinter receives each status unchanged.
type JSONPrinter func(json.RawMessage) error

func (JSONPrinter) begin(context.Context, []entry) error { return nil }

func (JSONPrinter) gap(bool) {}

func (p JSONPrinter) print(_ context.Context, e entry) error {
	if err := p(e.Status); err != nil {
		return apiclient.Permanent(err)
	}
	return nil
}

// Tail reads a conversation.
type Tail struct {
	Source  Source
	Printer Printer
	// Last is the number of stored statuses to begin with, not counting deltas.
	Last int
	// Follow waits for new statuses.
	Follow bool
	// Warn reports outages and gaps.
	Warn func(error)
}

// follower is the progress of a Tail.
type follower struct {
	Tail
	after uint64 // everything up to here is printed
	// seen has each category's last printed sequence. Live delivery may repeat statuses, and orders
	// them only within a category.
	seen    map[string]uint64
	epoch   string
	begun   bool
	offline bool // an outage was reported
}

// Run returns when ctx ends, on a permanent error, or, without Follow, at the end of the history.
// A server that cannot be reached at the beginning is a permanent error.
func (t Tail) Run(ctx context.Context) error {
	f := &follower{Tail: t, seen: map[string]uint64{}}
	return apiclient.Retries{}.Do(ctx, func(ctx context.Context) error {
		err := apiclient.Transient(f.read(ctx))
		switch {
		case !apiclient.Temporary(err), ctx.Err() != nil, errors.Is(err, status.ErrTooManyReplays):
		case (!f.begun || !f.Follow) && !errors.As(err, new(*status.Error)):
			return apiclient.Permanent(err)
		case !f.offline:
			f.offline = true
			f.Warn(fmt.Errorf("reconnecting: %w", err))
		}
		return err
	})
}

func (f *follower) read(ctx context.Context) error {
	if !f.begun {
		if err := f.begin(ctx); err != nil {
			return err
		}
		f.begun = true
	}
	if f.Follow {
		return f.Source.live(ctx, f)
	}
	for {
		if more, err := f.readPage(ctx); err != nil || !more {
			return err
		}
	}
}

func (f *follower) begin(ctx context.Context) error {
	p, err := f.Source.history(ctx, query{Last: max(f.Last, 1)})
	if err != nil {
		return err
	}
	f.after = p.NextAfter
	f.epoch = p.Epoch
	if f.Last == 0 || len(p.entries) == 0 {
		return f.Printer.begin(ctx, nil)
	}
	f.after = p.entries[0].Seq - 1
	return f.Printer.begin(ctx, p.entries)
}

// readPage prints one page of the history from the current position.
func (f *follower) readPage(ctx context.Context) (more bool, err error) {
	maps.DeleteFunc(f.seen, func(_ string, seq uint64) bool { return seq <= f.after })
	q := query{After: f.after, Epoch: f.epoch, Deltas: true}
	if len(f.seen) <= maxSeenCategories {
		q.Seen = f.seen
	}
	p, err := f.Source.history(ctx, q)
	if errors.Is(err, status.ErrAheadOfStream) && f.epoch != "" {
		f.reset()
		return true, nil
	}
	if err != nil {
		return false, err
	}
	f.epoch = p.Epoch
	f.offline = false
	if p.Truncated != 0 {
		f.gap()
	}
	for _, e := range p.entries {
		if err := f.printOnce(ctx, e); err != nil {
			return false, err
		}
	}
	f.after = max(f.after, p.NextAfter)
	return p.More, nil
}

// position returns the sequence up to which a category is printed.
func (f *follower) position(category string) uint64 { return max(f.after, f.seen[category]) }

// highest returns the highest sequence of any category.
func (f *follower) highest() uint64 {
	return streampos.Position{After: f.after, Seen: f.seen}.Highest()
}

func (f *follower) printOnce(ctx context.Context, e entry) error {
	category := parseFields(e.Status).text("category")
	if e.Seq <= f.position(category) {
		return nil
	}
	if err := f.Printer.print(ctx, e); err != nil {
		return err
	}
	f.seen[category] = e.Seq
	return nil
}

func (f *follower) gap() {
	f.Printer.gap(false)
	f.Warn(errors.New("statuses may be missing: the server no longer stores them"))
}

func (f *follower) reset() {
	f.after = 0
	f.epoch = ""
	clear(f.seen)
	f.Printer.gap(true)
	f.Warn(errors.New("the server's data was reset: continuing from its beginning"))
}
