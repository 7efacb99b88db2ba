// Package failures keeps a node's recent rejected publishes and failed webhooks in memory.
// Package clusteradmin collects them from all nodes for the admin service.
package failures

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	maxKinds = 128
	// maxConversations applies to each Kind, so that a flood displaces no other kind of failure.
	maxConversations = 20
	maxTextBytes     = 320
	maxAge           = 24 * time.Hour
)

// Values of Kind.Transport, and the Kind.Operation of a status.
const (
	HTTP    = "http"
	NATS    = "nats"
	Publish = "publish"
)

// Kind is what repeats of a failure have in common.
type Kind struct {
	Key       string `json:"key,omitempty"`      // the publisher's key, if it is known
	Receiver  string `json:"receiver,omitempty"` // the name of a webhook receiver
	Transport string `json:"transport,omitempty"`
	// Operation is Publish, "run.<operation>", or the type of a webhook's event.
	Operation string `json:"operation"`
	// Code is the err_code of a rejection, or the HTTP status of a receiver that replied.
	Code int `json:"code,omitempty"`
}

// Entry counts the failures of one kind in one conversation.
type Entry struct {
	Kind
	Conversation status.ConversationID `json:"conversation,omitempty"`
	// Others marks the sum of the conversations that no longer have their own entry.
	Others bool      `json:"other_conversations,omitempty"`
	Reason string    `json:"reason"` // of the last failure
	Count  uint64    `json:"count"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}

// add counts another entry's failures in e.
func (e *Entry) add(other *Entry) {
	if e.Count == 0 || other.First.Before(e.First) {
		e.First = other.First
	}
	if !other.Last.Before(e.Last) {
		e.Last = other.Last
		e.Reason = other.Reason
	}
	e.Count += other.Count
}

// group holds the entries of one kind.
type group struct {
	entries []*Entry // the least recent first; never empty
	others  Entry
}

func (g *group) last() time.Time { return g.entries[len(g.entries)-1].Last }

// Log aggregates failures in bounded memory. The zero value is ready, and safe for concurrent use.
type Log struct {
	mu     sync.Mutex // guards groups
	groups map[Kind]*group
}

// Record counts a failure. c must be valid or empty, and kind.Key may point into a reused buffer.
// It does not allocate during a flood. A nil Log discards the failure.
func (l *Log) Record(kind Kind, c status.ConversationID, reason string) {
	if l == nil {
		return
	}
	kind.Key = clip(kind.Key)
	reason = clip(reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	e := l.group(kind).entry(c)
	if e.Count == 0 || now.Sub(e.Last) > maxAge {
		e.Count = 0
		e.First = now
	}
	e.Count++
	e.Last = now
	e.Reason = reason
}

func (l *Log) group(kind Kind) *group {
	if g := l.groups[kind]; g != nil {
		return g
	}
	if l.groups == nil {
		l.groups = map[Kind]*group{}
	}
	if len(l.groups) == maxKinds {
		oldest := slices.MinFunc(slices.Collect(maps.Values(l.groups)), func(a, b *group) int { return a.last().Compare(b.last()) })
		delete(l.groups, oldest.others.Kind)
	}
	kind.Key = strings.Clone(kind.Key)
	g := &group{others: Entry{Kind: kind, Others: true}}
	l.groups[kind] = g
	return g
}

// entry returns the conversation's entry, and makes it the most recent.
func (g *group) entry(c status.ConversationID) *Entry {
	i := slices.IndexFunc(g.entries, func(e *Entry) bool { return e.Conversation == c })
	switch {
	case i >= 0:
	case len(g.entries) < maxConversations:
		i = len(g.entries)
		g.entries = append(g.entries, &Entry{Kind: g.others.Kind})
	default:
		g.others.add(g.entries[0])
		i = 0
		g.entries[0].Count = 0
	}
	e := g.entries[i]
	e.Conversation = c
	g.entries = append(slices.Delete(g.entries, i, i+1), e)
	return e
}

// Recent returns the entries whose last failure was within a day, newest first.
func (l *Log) Recent() []Entry {
	var all []Entry
	l.mu.Lock()
	for _, g := range l.groups {
		for _, e := range slices.Backward(g.entries) {
			all = append(all, *e)
		}
		all = append(all, g.others)
	}
	l.mu.Unlock()
	all = slices.DeleteFunc(all, func(e Entry) bool { return time.Since(e.Last) > maxAge })
	for i := range all {
		e := &all[i]
		e.First = e.First.UTC()
		e.Last = e.Last.UTC()
		e.Reason = redact(e.Kind, e.Reason)
	}
	return Merge(all)
}

// Merge adds up the entries of several nodes, and orders them newest first.
func Merge(entries []Entry) []Entry {
	merged := []Entry{}
	index := map[Entry]int{}
	for _, e := range entries {
		id := Entry{Kind: e.Kind, Conversation: e.Conversation, Others: e.Others}
		if i, ok := index[id]; ok {
			merged[i].add(&e)
		} else {
			index[id] = len(merged)
			merged = append(merged, e)
		}
	}
	slices.SortStableFunc(merged, func(a, b Entry) int { return b.Last.Compare(a.Last) })
	return merged
}

func clip(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
}
