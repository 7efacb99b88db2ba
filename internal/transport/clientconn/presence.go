package clientconn

import (
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// updatePresenceLocked adds n to the session's subscription count in a conversation, and
// notifies presence of the first and the last subscription. A new subscription ends being away.
// mu must be held, which keeps the notifications in order.
func (s *Session) updatePresenceLocked(c status.ConversationID, n int) {
	if c == "" {
		return
	}
	before := s.subsByConversation[c]
	after := before + n
	if after > 0 {
		s.subsByConversation[c] = after
	} else {
		delete(s.subsByConversation, c)
	}
	i := slices.Index(s.away, c)
	if i >= 0 && (n > 0 || after == 0) {
		s.away = slices.Delete(s.away, i, i+1)
	}
	switch {
	case n > 0 && (before == 0 || i >= 0):
		s.setPresentLocked(c, true)
	case after == 0 && i < 0:
		s.setPresentLocked(c, false)
	}
}

func (s *Session) setPresentLocked(c status.ConversationID, present bool) {
	switch p := s.hub.deps.Presence; {
	case p == nil, credential.IsLink(s.grant.User):
	case present:
		p.Join(c, s.grant.User, s.id)
	default:
		p.Leave(c, s.grant.User, s.id)
	}
}
