package clientconn

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxKept limits the conversations that a client is advised to keep. The tabs that share a
	// token also share the session.MaxConversations of its grant.
	maxKept = 40
	// spareChanges is the inverse of the share of limits.subscription_changes that a client may
	// spend on ending subscriptions early. The rest is for subscribing again.
	spareChanges = 6
)

// SetAway replaces the conversations in which the connection stays subscribed without being
// present, so that a client can return to them without a subscription change. left is ordered
// by when the user left, oldest first; those without a subscription are ignored.
//
// It returns the ones worth keeping. The oldest are left out as far as the user has changes to
// spare, or the connection needs room. That is only advice: every limit still applies.
func (s *Session) SetAway(left []status.ConversationID, now time.Time) (keep []status.ConversationID) {
	changes := s.changes.Usage(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	var away []status.ConversationID
	for _, c := range left {
		if s.subsByConversation[c] > 0 && !slices.Contains(away, c) {
			away = append(away, c)
			if !slices.Contains(s.away, c) {
				s.setPresentLocked(c, false)
			}
		}
	}
	for _, c := range s.away {
		if !slices.Contains(away, c) {
			s.setPresentLocked(c, true)
		}
	}
	s.away = away

	usage := s.meter.Usage(now)
	spare := changes.Limit/spareChanges - changes.Used
	room := usage.CategoriesPerConversation.Limit
	for len(away) > 0 {
		hasSpareChange := changes.Limit < 0 || spare > 0
		needsRoom := len(away) > maxKept || isCrowded(usage.Subscriptions, room) || isCrowded(usage.Categories, room)
		if !hasSpareChange && !needsRoom {
			break
		}
		usage.Subscriptions.Used -= s.subsByConversation[away[0]]
		usage.Categories.Used -= s.meter.CategoriesIn(string(away[0]))
		away = away[1:]
		spare--
	}
	return append([]status.ConversationID{}, away...)
}

// isCrowded reports whether less than half of a limit is left, or less than room.
func isCrowded(u limit.Usage, room int) bool {
	return u.Limit >= 0 && u.Left() < max(u.Limit/2, room)
}
