package cache

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// replyCache holds a bounded number of replies from the source. It is not safe for concurrent
// use.
type replyCache struct {
	positive, negative entrySet
}

// entry is a cached reply.
type entry struct {
	reply       directory.Reply
	requestedAt time.Time
	stale       bool // change notifications may have been missed since
}

func newReplyCache(o Options) replyCache {
	return replyCache{positive: newEntrySet(o.MaxAnswers), negative: newEntrySet(o.MaxNegatives)}
}

func (r replyCache) get(q directory.Query) (entry, bool) {
	if m, ok := r.positive.entries[q]; ok {
		return m, true
	}
	m, ok := r.negative.entries[q]
	return m, ok
}

func (r replyCache) put(q directory.Query, m entry) {
	to := r.positive
	from := r.negative
	if !m.reply.OK {
		to, from = from, to
	}
	from.drop(q)
	to.put(q, m)
}

// invalidate drops the entries affected by the change. If the change affects everything,
// positive entries are only marked stale, so that they can still be served if the source fails.
func (r replyCache) invalidate(c directory.Change) {
	if c.Everything() {
		for q, m := range r.positive.entries {
			m.stale = true
			r.positive.entries[q] = m
		}
		for q := range r.negative.entries {
			r.negative.drop(q)
		}
		return
	}
	changed := keysOf(directory.Query(c))
	for _, s := range []entrySet{r.positive, r.negative} {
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

// indexKeys holds the normalized ids that match a query to the changes that affect it,
// regardless of spelling.
type indexKeys struct{ conversation, user string }

func keysOf(q directory.Query) indexKeys {
	return indexKeys{directory.SpellingKey(string(q.Conversation)), directory.SpellingKey(string(q.User))}
}

// entrySet holds entries, indexed by query, by conversation and by user.
type entrySet struct {
	maxSize                int
	entries                map[directory.Query]entry
	byConversation, byUser index
}

func newEntrySet(maxSize int) entrySet {
	return entrySet{maxSize: maxSize, entries: map[directory.Query]entry{}, byConversation: index{}, byUser: index{}}
}

func (s entrySet) put(q directory.Query, m entry) {
	_, exists := s.entries[q]
	if !exists && len(s.entries) >= s.maxSize {
		for any := range s.entries {
			s.drop(any)
			break
		}
	}
	s.entries[q] = m
	if !exists {
		k := keysOf(q)
		s.byConversation.add(k.conversation, q)
		s.byUser.add(k.user, q)
	}
}

func (s entrySet) drop(q directory.Query) {
	if _, exists := s.entries[q]; !exists {
		return
	}
	delete(s.entries, q)
	k := keysOf(q)
	s.byConversation.remove(k.conversation, q)
	s.byUser.remove(k.user, q)
}

// index maps a directory.SpellingKey to its queries.
type index map[string]map[directory.Query]struct{}

func (i index) add(key string, q directory.Query) {
	if i[key] == nil {
		i[key] = map[directory.Query]struct{}{}
	}
	i[key][q] = struct{}{}
}

func (i index) remove(key string, q directory.Query) {
	delete(i[key], q)
	if len(i[key]) == 0 {
		delete(i, key)
	}
}
