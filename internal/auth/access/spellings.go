package access

import (
	"sync"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// spellings collects changed ids until the grants are searched for other spellings of them.
// A database that admitted a client to "007" or to an upper-case UUID reports the change
// under its own spelling. One search serves all changes since the last.
type spellingChanges struct {
	mu                   sync.Mutex // guards the maps
	conversations, users changedIDs
}

// changedIDs maps a directory.SpellingKey to the one spelling that is reviewed already, or
// to "" if changes came in several.
type changedIDs map[string]string

func (s *spellingChanges) record(in *changedIDs, id string) {
	key := directory.SpellingKey(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if *in == nil {
		*in = changedIDs{}
	}
	if before, ok := (*in)[key]; ok && before != id {
		id = ""
	}
	(*in)[key] = id
}

// respells reports whether id is another spelling of a changed id.
func (ids changedIDs) isAlternateSpelling(id string) bool {
	if len(ids) == 0 {
		return false
	}
	reviewed, changed := ids[directory.SpellingKey(id)]
	return changed && reviewed != id
}

// reviewSpellings schedules a review of the grants that spell a changed id differently.
func (r *reviews) reviewSpellings() {
	s := &r.spellings
	s.mu.Lock()
	conversations, users := s.conversations, s.users
	s.conversations, s.users = nil, nil
	s.mu.Unlock()
	if len(conversations) == 0 && len(users) == 0 {
		return
	}
	for _, c := range r.access.allCredentials() {
		g := c.Grant()
		if g == nil {
			continue
		}
		if users.isAlternateSpelling(string(g.User)) {
			c.scheduleReview(g.Conversations)
		}
		for _, id := range g.Conversations {
			if conversations.isAlternateSpelling(string(id)) {
				r.add(id)
			}
		}
	}
}
