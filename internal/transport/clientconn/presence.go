package clientconn

import "github.com/statuswire/statuswire/status"

// updatePresenceLocked adds n to the session's subscription count in a conversation, and
// notifies presence of the first and the last subscription. mu must be held, which keeps the
// notifications in order.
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
	switch p := s.hub.deps.Presence; {
	case p == nil:
	case before == 0:
		p.Join(c, s.grant.User, s.id)
	case after == 0:
		p.Leave(c, s.grant.User, s.id)
	}
}
