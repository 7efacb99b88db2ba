package fanout

import (
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Recall returns the statuses after pos from the replay cache, in order. It succeeds only if a
// topic has cached all of them, up to the sequences in newest. The result may include other
// subjects of the conversation.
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
