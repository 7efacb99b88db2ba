package history

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/status"
)

// filter selects the messages of a replay.
type filter struct {
	conversation    status.ConversationID
	categories      map[string]bool // the subjects of the wanted categories; nil for all
	subjects        []string        // the same as a list, or a single wildcard
	coveringSubject string          // one subject that matches them all
	since           time.Time
	priority        status.Priority
	withoutDeltas   bool
	scope           *runscope.Scope
}

// The range of times that nats-server 2.15.2 can search for, in Unix seconds. It uses 64-bit
// nanoseconds.
const (
	minUnixTime = 0
	maxUnixTime = 7_258_118_400 // the year 2200
)

func newFilter(q Query) filter {
	f := filter{
		conversation: q.Conversation, coveringSubject: status.ConversationSubjects(q.Conversation),
		priority: q.MinPriority, withoutDeltas: q.WithoutDeltas, scope: q.Scope,
	}
	switch since := q.Since.Unix(); {
	case since > maxUnixTime:
		f.since = time.Unix(maxUnixTime, 0)
	case since > minUnixTime:
		f.since = q.Since
	}
	if len(q.Categories) == 0 {
		f.subjects = []string{f.coveringSubject}
		return f
	}
	f.categories = map[string]bool{}
	for _, c := range q.Categories {
		subject := status.Subject(q.Conversation, c)
		if !f.categories[subject] {
			f.categories[subject] = true
			f.subjects = append(f.subjects, subject)
		}
	}
	if len(f.subjects) == 1 {
		f.coveringSubject = f.subjects[0]
	}
	return f
}

// selects reports whether any subject, or a conversation's wildcard, has wanted statuses.
func (f filter) selects(subject string) bool {
	c, _ := status.ConversationOf(subject)
	return c == f.conversation && (f.categories == nil || f.categories[subject] || isWildcard(subject))
}

// matches reports whether a message of the conversation passes the filter, ignoring its
// position.
func (f filter) matches(m Message) bool {
	switch {
	case f.categories != nil && !f.categories[m.Subject]:
		return false
	case m.Time.Before(f.since):
		return false
	case f.withoutDeltas && natsproto.IsDelta(m.Header, m.Data):
		return false
	case !f.scope.Selects(m.Header, m.Data, m.Time):
		return false
	}
	return natsproto.Passes(m.Header, f.priority)
}
