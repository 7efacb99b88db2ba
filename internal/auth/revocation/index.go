package revocation

import (
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// index finds the records of links.
type index struct {
	linkBytes      int
	byConversation linkSets[string] // by directory.SpellingKey
	byRun          linkSets[runKey]
	byMaker        linkSets[LinkMaker] // only links that have not ended
	withoutMembers linkSets[status.ConversationID]
}

type runKey struct {
	conversation status.ConversationID
	run          string
}

func newIndex() kvcache.Index[stored] {
	return &index{
		byConversation: linkSets[string]{}, byRun: linkSets[runKey]{}, byMaker: linkSets[LinkMaker]{},
		withoutMembers: linkSets[status.ConversationID]{},
	}
}

// Put implements kvcache.Index.
func (x *index) Put(_ string, s stored) {
	if s.Link == nil {
		return
	}
	x.linkBytes += s.Link.bytes()
	x.byConversation.add(directory.SpellingKey(string(s.Link.Conversation)), s.Link)
	if s.Link.FollowsMembers && len(s.Link.Members) == 0 {
		x.withoutMembers.add(s.Link.Conversation, s.Link)
	}
	if s.Link.Maker.Name != "" && s.Link.End == "" {
		x.byMaker.add(s.Link.Maker, s.Link)
	}
	x.byRun.add(runKey{s.Link.Conversation, s.Link.Run}, s.Link)
}

// Drop implements kvcache.Index.
func (x *index) Drop(_ string, s stored) {
	if s.Link == nil {
		return
	}
	x.linkBytes -= s.Link.bytes()
	x.byConversation.remove(directory.SpellingKey(string(s.Link.Conversation)), s.Link)
	x.withoutMembers.remove(s.Link.Conversation, s.Link)
	x.byMaker.remove(s.Link.Maker, s.Link)
	x.byRun.remove(runKey{s.Link.Conversation, s.Link.Run}, s.Link)
}

// linkSets holds links by a key, and then by their id.
type linkSets[K comparable] map[K]map[string]*Link

func (s linkSets[K]) add(key K, link *Link) {
	if s[key] == nil {
		s[key] = map[string]*Link{}
	}
	s[key][link.ID] = link
}

func (s linkSets[K]) remove(key K, link *Link) {
	delete(s[key], link.ID)
	if len(s[key]) == 0 {
		delete(s, key)
	}
}

func (l *List) readIndex(f func(*index)) {
	l.bucket.Read(func(_ func(string) *entry, x kvcache.Index[stored]) { f(x.(*index)) })
}
