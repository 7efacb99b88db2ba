package edge

import (
	"context"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Present is the reply to a presence request.
type Present struct {
	Conversation status.ConversationID `json:"conversation"`
	// Users is the number of users present. Members lists them in order of arrival.
	Users   int               `json:"users"`
	Members []presence.Member `json:"members"`
	// Truncated is true if the latest arrivals were omitted from Members because the reply
	// would not fit in one message.
	Truncated bool `json:"truncated,omitempty"`
}

// emptyPresence is used when Deps.Presence is nil.
type emptyPresence struct{}

func (emptyPresence) List(status.ConversationID) []presence.Member { return nil }

// handlePresence serves edge.<c>.presence.
func (s *Service) handlePresence(ctx context.Context, r request) ([]byte, error) {
	fenceCount, err := s.checkAccess(ctx, r)
	if err != nil {
		return nil, err
	}
	list := s.listMembers(r)
	if err := s.recheckAccess(ctx, r, fenceCount); err != nil {
		return nil, err
	}
	members, _ := firstMembers(list, s.replyCapacity())
	return strictjson.Encode(Present{Conversation: r.conversation, Users: len(list), Members: members, Truncated: len(members) < len(list)})
}

// listMembers never returns nil, so that an empty list is encoded as [].
func (s *Service) listMembers(r request) []presence.Member {
	if credential.IsLink(r.user) {
		return []presence.Member{}
	}
	return append([]presence.Member{}, s.deps.Presence.List(r.conversation)...)
}

// firstMembers returns the longest prefix of list that fits in capacity bytes, and its
// estimated size.
func firstMembers(list []presence.Member, capacity int64) (members []presence.Member, size int64) {
	for i, m := range list {
		// A user id has no control characters, so an escape at most doubles it.
		next := size + int64(2*len(m.User)+len(`{"user":"","connections":1048576,"since":"2026-01-19T12:00:00.000000000Z"},`))
		if next > capacity {
			return list[:i], size
		}
		size = next
	}
	return list, size
}
