package clientconn

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// maxFeeds bounds the latest feeds of a connection: each costs as much memory as many
// ordinary subscriptions.
const maxFeeds = 16

// SubscribeLatest subscribes to a latest feed; see session.IsLatest. Unless it is refused, the
// caller starts the feed, which ends with the subscription.
func (b *Browser) SubscribeLatest(sub *Subscription, to latest.Sink) (*latest.Feed, clienterr.Refusal) {
	defer b.changes.ExcludeBusyTime(time.Now(), time.Now)
	if b.hub.deps.Latest == nil {
		return nil, clienterr.Refusal{Why: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	if b.countFeeds() >= maxFeeds {
		return nil, clienterr.ManyFeeds(maxFeeds)
	}
	if r := b.Admit(sub); r.Is() {
		return nil, r
	}
	categories, _ := session.LatestCategories(sub.subject) // Admit has checked them
	ctx, cancel := b.hub.deps.Access.WithLoginTimeout(b.ctx)
	defer cancel()
	feed, err := b.hub.deps.Latest.Open(ctx, latest.Request{User: b.Grant().User, Categories: categories, Limit: b.hub.opts.MaxLatest}, to)
	if err != nil {
		b.uncount(sub)
		if errors.Is(err, latest.ErrCannotList) {
			return nil, clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: err.Error()}
		}
		if b.ctx.Err() == nil {
			b.hub.opts.Logger.Warn("failed to open a latest feed", "remote", b.remote, "error", err)
		}
		return nil, clienterr.Refusal{Why: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
	}
	sub.feed = feed
	if !b.Keep(sub) {
		b.endSub(sub)
		b.uncount(sub)
		return nil, clienterr.LostAccess("")
	}
	return feed, clienterr.Refusal{}
}

func (b *Browser) countFeeds() (n int) {
	for _, sub := range b.Subs() {
		if sub.feed != nil {
			n++
		}
	}
	return n
}

// recheckFeedsLocked makes the feeds ask the directory again, as a renewed grant does for other
// subscriptions. That bounds access with a directory that reports no changes. mu is held, and
// a feed may take it while holding its own lock, hence the goroutine.
func (b *Browser) recheckFeedsLocked() {
	for _, sub := range b.subs {
		if sub.feed != nil {
			b.hub.running.Go(sub.feed.Recheck)
		}
	}
}

// changeSubject is the subject under which a subscription change is counted. It is the same for
// all latest feeds, or each new label would be a free first change.
func changeSubject(subject string) string {
	if session.IsLatest(subject) {
		return session.OwnLatest
	}
	return subject
}
