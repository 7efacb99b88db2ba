package fanout

import (
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Recall returns what is stored behind the place on the subject, in order and perhaps with
// more, if some topic remembers it all, up to the newest sequence that the stream has of
// each subject.
func (f *Fanout) Recall(subject string, pos streampos.Position, newest map[string]uint64) ([]StoredStatus, bool) {
	subjects := []string{subject}
	if c, ok := status.ConversationOf(subject); ok {
		subjects = append(subjects, status.ConversationSubjects(c))
	}
	for _, candidate := range subjects {
		t := f.set.find(candidate)
		if t == nil || !t.IsOpen() || !t.HasCache() {
			continue
		}
		state, known := f.set.stateForCache()
		if !known {
			return nil, false
		}
		if all, ok := t.ReadCache(pos, state, newest); ok {
			f.set.counters().FromCache.Add(uint64(len(all)))
			return all, true
		}
	}
	return nil, false
}
