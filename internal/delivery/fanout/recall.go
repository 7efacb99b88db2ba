package fanout

import (
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Recall returns what is stored behind the place on the subject, in order and perhaps with
// more, if some topic remembers it all, up to the newest sequence that the stream has of
// each subject.
func (f *Fanout) Recall(subject string, place streampos.Position, newest map[string]uint64) ([]Stored, bool) {
	subjects := []string{subject}
	if c, ok := status.ConversationOf(subject); ok {
		subjects = append(subjects, status.ConversationSubjects(c))
	}
	for _, of := range subjects {
		t := f.set.find(of)
		if t == nil || !t.IsOpen() || !t.Remembers() {
			continue
		}
		state, known := f.set.recallable()
		if !known {
			return nil, false
		}
		if all, ok := t.Recall(place, state, newest); ok {
			f.set.counts().Recalled.Add(uint64(len(all)))
			return all, true
		}
	}
	return nil, false
}
