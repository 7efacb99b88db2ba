package cache

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// Publishing must go on while the source is slow or down, so it may use an expired existence entry.

const (
	// maxUnrefreshedAge is the age up to which such an entry is served without waiting for its refresh. It is
	// also how long nobody waits again after the source has failed.
	maxUnrefreshedAge = directory.MaxReplyAge + directory.ConfirmedFor
	// maxRefreshWait is how long the refresh of an older entry is waited for.
	maxRefreshWait = 500 * time.Millisecond
)

// canServeStale reports whether an expired entry may be served if its refresh does not arrive in time.
func (d *Directory) canServeStale(q directory.Query, m entry) bool {
	return q.User == "" && m.reply.OK && time.Since(m.requestedAt) < d.opts.Known
}

// mustTryRefresh reports whether the entry is so old that a deletion or a removed category must show by now.
func (m entry) mustTryRefresh() bool {
	return time.Since(m.requestedAt) >= maxUnrefreshedAge && time.Since(m.failedAt) >= maxUnrefreshedAge
}

// staleOrRefreshed returns the reply of f if it is needed and arrives in time, and otherwise that of m.
func (d *Directory) staleOrRefreshed(ctx context.Context, q directory.Query, m entry, f *flight) directory.Reply {
	if !m.mustTryRefresh() {
		return m.reply
	}
	timer := time.NewTimer(maxRefreshWait)
	defer timer.Stop()
	select {
	case <-f.done:
		if f.err == nil {
			return f.reply
		}
	case <-timer.C:
		d.mu.Lock()
		defer d.mu.Unlock()
		d.replies.noteFailure(q)
	case <-ctx.Done():
	}
	return m.reply
}
