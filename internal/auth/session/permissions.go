package session

import (
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server/gsl"

	"github.com/statuswire/statuswire/status"
)

// rules is a compiled allow or deny list. It maps each subject to the queue group that it is
// limited to, or "".
type rules = gsl.GenericSublist[string]

// permissions follows the rules of nats-server 2.15: everything is allowed if there is no allow
// list, and the deny list takes precedence.
type permissions struct {
	compact     *compactAllowList // replaces allow if the list can be compacted
	allow, deny *rules
	entries     int // total in allow and deny
}

// compile compiles p, using a compactAllowList if the allow list fits that form.
func compile(p jwt.Permission, conversations []status.ConversationID, subjects func(status.ConversationID) []string, conversationOf func(string) (status.ConversationID, bool)) (permissions, error) {
	deny, err := compileList(p.Deny)
	if err != nil {
		return permissions{}, err
	}
	if s, ok := newCompactAllowList(p.Allow, conversations, subjects, conversationOf); ok {
		return permissions{compact: s, deny: deny, entries: len(p.Deny)}, nil
	}
	allow, err := compileList(p.Allow)
	if err != nil {
		return permissions{}, err
	}
	return permissions{allow: allow, deny: deny, entries: len(p.Allow) + len(p.Deny)}, nil
}

// Memory estimates for compiled permissions, checked by TestGrantBytesIsUpperBound. The
// conversations are counted by the grant.
const (
	bytesPerRule         = 704 // per entry in rules
	bytesPerExtraSubject = 64  // per extra subject in a compactAllowList
)

func (p permissions) bytes() int {
	n := p.entries * bytesPerRule
	if p.compact != nil {
		for _, entry := range p.compact.extra {
			n += len(entry) + bytesPerExtraSubject
		}
	}
	return n
}

func compileList(list jwt.StringList) (*rules, error) {
	if len(list) == 0 {
		return nil, nil
	}
	l := gsl.NewSublist[string]()
	for _, entry := range list {
		subject, queue, _ := strings.Cut(entry, " ")
		if err := l.Insert(subject, strings.TrimSpace(queue)); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// publish reports whether a PUB to subject is allowed.
func (p permissions) publish(subject string) bool {
	switch {
	case p.compact != nil && !p.compact.covers(subject):
		return false
	case p.allow != nil && !covers(p.allow, subject):
		return false
	}
	return p.deny == nil || !covers(p.deny, subject)
}

// subscribe reports whether a SUB to subject is allowed, in the given queue group unless that
// is "".
//
// The entry "foo" allows plain subscriptions and any group. "foo v1" allows only group v1.
// Together they allow plain subscriptions and group v1 (nats-server client.go,
// canSubscribeInternal).
func (p permissions) subscribe(subject, queue string) bool {
	if p.compact != nil && !p.compact.covers(subject) {
		return false
	}
	if p.allow != nil {
		m := match(p.allow, subject, queue)
		allowed := m.plain
		if queue != "" && m.queued {
			allowed = m.sameQueue
		}
		if !allowed {
			return false
		}
	}
	return p.receive(subject, queue)
}

// receive reports whether a message on subject may be delivered to an allowed subscription,
// whose wildcard may match denied subjects.
func (p permissions) receive(subject, queue string) bool {
	if p.deny == nil {
		return true
	}
	m := match(p.deny, subject, queue)
	return !m.plain && (queue == "" || !m.sameQueue)
}

// matchResult records which kinds of entry match a subject.
type matchResult struct{ plain, queued, sameQueue bool }

func match(l *rules, subject, queue string) matchResult {
	var m matchResult
	l.Match(subject, func(q string) {
		switch {
		case q == "":
			m.plain = true
		default:
			m.queued = true
			m.sameQueue = m.sameQueue || queueCovers(q, queue)
		}
	})
	return m
}

// covers reports whether an entry without a queue group matches the subject.
func covers(l *rules, subject string) bool {
	return match(l, subject, "").plain
}

// queueCovers compares queue group names; an allowed name may hold wildcards.
func queueCovers(pattern, queue string) bool {
	if pattern == queue {
		return true
	}
	if !strings.ContainsAny(pattern, "*>") {
		return false
	}
	l := gsl.NewSimpleSublist()
	return l.Insert(pattern, struct{}{}) == nil && l.HasInterest(queue)
}
