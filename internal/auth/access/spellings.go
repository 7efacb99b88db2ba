package access

import (
	"sync"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// spellingChanges collects changed ids so that grants can be searched for equivalent spellings.
// A database that matches "007" or an upper-case UUID reports changes in its own canonical
// form. One search covers all changes since the previous one.
type spellingChanges struct {
	mu                   sync.Mutex // guards the maps
	conversations, users changedIDs
}

// changedIDs maps a directory.SpellingKey to the spelling that has already been reviewed, or to
// "" if changes arrived with several spellings.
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

// isAlternateSpelling reports whether id is another spelling of a changed id.
func (ids changedIDs) isAlternateSpelling(id string) bool {
	if len(ids) == 0 {
		return false
	}
	reviewed, changed := ids[directory.SpellingKey(id)]
	return changed && reviewed != id
}

// reviewSpellings schedules a review of the grants that contain an equivalent spelling of a
// changed id.
func (r *reviews) reviewSpellings() {
	s := &r.spellings
	s.mu.Lock()
	conversations := s.conversations
	users := s.users
	s.conversations = nil
	s.users = nil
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
