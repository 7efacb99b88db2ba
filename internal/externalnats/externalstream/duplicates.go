package externalstream

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

const (
	// clockMargin exceeds the difference between the clocks of one system's servers.
	clockMargin = time.Minute
	// maxSubjects bounds duplicates.newest.
	maxSubjects = 1 << 14
)

// History reads STATUS. *runs.Service implements and describes it.
type History interface {
	AwaitEarlierWrites(context.Context) error
	LastHeader(ctx context.Context, subject, name string, since time.Time) (string, error)
}

// duplicates recognizes the statuses that were stored but not acknowledged, also long after STATUS has
// forgotten their ids. A subject's statuses are stored in order, so the newest stands for all, including
// those that retention has removed. It is not safe for concurrent use.
type duplicates struct {
	history History
	toCheck uint64              // how many more statuses to look up
	newest  map[string]position // by subject; nil until earlier writes have arrived
}

// checkNext makes isStored look up at least the next n statuses.
func (d *duplicates) checkNext(n uint64) {
	d.checkMore(n)
	d.forgetNewest()
}

// forgetNewest makes the next check wait for earlier writes, and read STATUS again.
func (d *duplicates) forgetNewest() { d.newest = nil }

// checkMore is checkNext, if no write has failed since the last lookup.
func (d *duplicates) checkMore(n uint64) { d.toCheck = max(d.toCheck, n) }

func (d *duplicates) isStored(ctx context.Context, m *message) (bool, error) {
	if d.toCheck == 0 || m.checkSubject() != nil {
		return false, nil
	}
	newest, err := d.newestOn(ctx, m)
	if err != nil {
		return false, err
	}
	d.toCheck--
	if !newest.covers(m.position) {
		return false, nil
	}
	d.checkMore(ingest.MaxBurst) // their server may have lost more acknowledgements
	return true, nil
}

func (d *duplicates) newestOn(ctx context.Context, m *message) (position, error) {
	if d.newest == nil || len(d.newest) >= maxSubjects {
		if err := d.history.AwaitEarlierWrites(ctx); err != nil {
			return position{}, err
		}
		d.newest = map[string]position{}
	}
	subject := m.localSubject()
	if known, ok := d.newest[subject]; ok {
		return known, nil
	}
	header, err := d.history.LastHeader(ctx, subject, ingest.HeaderSource, m.publishedAt.Add(-clockMargin))
	if err != nil {
		return position{}, err
	}
	d.newest[subject] = parsePosition(header)
	return d.newest[subject], nil
}
