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
func (s *Session) SubscribeLatest(sub *Subscription, to latest.Sink) (*latest.Feed, clienterr.Refusal) {
	defer s.changes.ExcludeBusyTime(time.Now(), time.Now)
	if s.hub.deps.Latest == nil {
		return nil, clienterr.Refusal{Metric: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed}
	}
	if s.countFeeds() >= maxFeeds {
		return nil, clienterr.TooManyFeeds(maxFeeds)
	}
	if r := s.Admit(sub); r.IsRefused() {
		return nil, r
	}
	categories, _ := session.LatestCategories(sub.subject) // already validated by Admit
	ctx, cancel := s.hub.deps.Access.WithLoginTimeout(s.ctx)
	defer cancel()
	request := latest.Request{User: s.Grant().User, Claim: s.Claim, Categories: categories, Limit: s.hub.opts.MaxLatest}
	feed, err := s.hub.deps.Latest.Open(ctx, request, to)
	if err != nil {
		s.refundLimits(sub)
		if errors.Is(err, latest.ErrCannotList) {
			return nil, clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: err.Error()}
		}
		if s.ctx.Err() == nil {
			s.hub.opts.Logger.Warn("failed to open a latest feed", "remote", s.remote, "error", err)
		}
		return nil, clienterr.Refusal{Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable}
	}
	sub.feed = feed
	if !s.Register(sub) {
		s.stopDelivery(sub)
		s.refundLimits(sub)
		return nil, clienterr.LostAccess("")
	}
	return feed, clienterr.Refusal{}
}

func (s *Session) countFeeds() (n int) {
	for _, sub := range s.Subs() {
		if sub.feed != nil {
			n++
		}
	}
	return n
}

// recheckFeedsLocked makes the latest feeds follow a new grant or token. It
// uses goroutines because mu is held, and a feed may take mu while holding its own lock.
func (s *Session) recheckFeedsLocked() {
	for _, sub := range s.subs {
		if sub.feed != nil {
			s.hub.running.Go(sub.feed.Recheck)
		}
	}
}

// changeSubject returns the subject under which a subscription change is counted. All latest
// feeds share one, because otherwise each new label would get an uncounted first change.
func changeSubject(subject string) string {
	if session.IsLatest(subject) {
		return session.OwnLatest
	}
	return subject
}
