package external

import (
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// maxSeenConversations limits seenUsers. Beyond it, a random conversation is forgotten.
	maxSeenConversations = 100_000
	// dropDuration is how long an application may take from removing the members to dropping the conversation.
	dropDuration = time.Minute
)

// seenUsers remembers whom the directory has admitted on this node. It is safe for concurrent use.
type seenUsers struct {
	mu            sync.Mutex // guards conversations
	conversations map[status.ConversationID]seenConversation
}

type seenConversation struct {
	generation string
	users      []seenUser // the most recently admitted last
}

type seenUser struct {
	id       status.UserID
	deniedAt time.Time // zero while the user is admitted
}

// isMember is also true for a user whose removal may be a part of dropping the conversation.
func (u seenUser) isMember() bool {
	return u.deniedAt.IsZero() || time.Since(u.deniedAt) < dropDuration
}

func (s *seenUsers) admit(c status.ConversationID, generation string, u status.UserID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, isKnown := s.conversations[c]
	if !isKnown && len(s.conversations) >= maxSeenConversations {
		for other := range s.conversations {
			delete(s.conversations, other)
			break
		}
	}
	if seen.generation != generation {
		seen = seenConversation{generation: generation}
	}
	seen.users = slices.DeleteFunc(seen.users, func(other seenUser) bool { return other.id == u })
	if len(seen.users) == maxUsers {
		seen.users = slices.Delete(seen.users, 0, 1)
	}
	seen.users = append(seen.users, seenUser{id: u})
	s.conversations[c] = seen
}

// deny reports whether the user counted as a member.
func (s *seenUsers) deny(c status.ConversationID, u status.UserID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.conversations[c].users
	i := slices.IndexFunc(all, func(other seenUser) bool { return other.id == u })
	if i < 0 {
		return false
	}
	if all[i].deniedAt.IsZero() {
		all[i].deniedAt = time.Now()
	}
	return all[i].isMember()
}

func (s *seenUsers) members(c status.ConversationID, generation string) (members users) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen := s.conversations[c]; seen.generation == generation {
		for _, u := range seen.users {
			if u.isMember() {
				members = append(members, u.id)
			}
		}
	}
	return members
}
