package clientconn

import "github.com/statuswire/statuswire/status"

// presentLocked notes n more subscriptions of the browser in a conversation, and
// tells presence of the first and the last one; mu is held, so that it hears
// them in order.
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
