package cache

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// answers are what the source has said, bounded in number. They are not safe for
// concurrent use.
type answers struct {
	yes, no set
}

// remembered is one answer.
type remembered struct {
	answer directory.Answer
	said   time.Time // when it was asked for
	old    bool      // changes of anything may have been missed since
}

func newAnswers(o Options) answers {
	return answers{yes: newSet(o.MaxAnswers), no: newSet(o.MaxNegatives)}
}

func (a answers) get(q directory.Question) (remembered, bool) {
	if m, ok := a.yes.all[q]; ok {
		return m, true
	}
	m, ok := a.no.all[q]
	return m, ok
}

func (a answers) put(q directory.Question, m remembered) {
	to, from := a.yes, a.no
	if !m.answer.Yes {
		to, from = from, to
	}
	from.drop(q)
	to.put(q, m)
}

// forget drops what the change is about. After a change of everything a yes stays, as
// old: it may be the last that is known for a while.
func (a answers) forget(c directory.Change) {
	if c.Everything() {
		for q, m := range a.yes.all {
			m.old = true
			a.yes.all[q] = m
		}
		for q := range a.no.all {
			a.no.drop(q)
		}
		return
	}
	changed := keysOf(directory.Question(c))
	for _, s := range []set{a.yes, a.no} {
		if c.Conversation != "" {
			for q := range s.byConversation[changed.conversation] {
				s.drop(q)
			}
		}
		if c.User != "" {
			for q := range s.byUser[changed.user] {
				s.drop(q)
			}
		}
	}
}

// keys match a question with the changes that concern it, however either spells the ids.
type keys struct{ conversation, user string }

func keysOf(q directory.Question) keys {
	return keys{directory.SpellingKey(string(q.Conversation)), directory.SpellingKey(string(q.User))}
}

// set holds answers, to be found by conversation and by user as well.
type set struct {
	most                   int
	all                    map[directory.Question]remembered
	byConversation, byUser index
}

func newSet(most int) set {
	return set{most: most, all: map[directory.Question]remembered{}, byConversation: index{}, byUser: index{}}
}

func (s set) put(q directory.Question, m remembered) {
	_, there := s.all[q]
	if !there && len(s.all) >= s.most {
		for any := range s.all {
			s.drop(any)
			break
		}
	}
	s.all[q] = m
	if !there {
		k := keysOf(q)
		s.byConversation.add(k.conversation, q)
		s.byUser.add(k.user, q)
	}
}

func (s set) drop(q directory.Question) {
	if _, there := s.all[q]; !there {
		return
	}
	delete(s.all, q)
	k := keysOf(q)
	s.byConversation.remove(k.conversation, q)
	s.byUser.remove(k.user, q)
}

// index finds questions by a directory.SpellingKey.
type index map[string]map[directory.Question]struct{}

func (i index) add(key string, q directory.Question) {
	if i[key] == nil {
		i[key] = map[directory.Question]struct{}{}
	}
	i[key][q] = struct{}{}
}

func (i index) remove(key string, q directory.Question) {
	delete(i[key], q)
	if len(i[key]) == 0 {
		delete(i, key)
	}
}
