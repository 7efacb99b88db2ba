package catalog

import (
	"cmp"
	"slices"
)

// byStart is a set of entries, sorted by their start.
type byStart []*Entry

func (s *byStart) set(e *Entry, isMember bool) { *s = setSorted(*s, e, isMember, oldestFirst) }

// byQuestion is a set of entries, sorted by their newest open question. Remove an entry before that
// changes.
type byQuestion []*Entry

func (s *byQuestion) set(e *Entry, isMember bool) {
	*s = setSorted(*s, e, isMember, func(a, b *Entry) int { return cmp.Or(cmp.Compare(a.askedAt, b.askedAt), oldestFirst(a, b)) })
}

// newest returns the entry with the newest question, or nil.
func (s byQuestion) newest() *Entry {
	if len(s) == 0 {
		return nil
	}
	return s[len(s)-1]
}

func oldestFirst(a, b *Entry) int {
	if a.Started == b.Started {
		return cmp.Compare(a.ID, b.ID)
	}
	return cmp.Compare(a.Started, b.Started)
}

func setSorted(s []*Entry, e *Entry, isMember bool, compare func(a, b *Entry) int) []*Entry {
	switch i, found := slices.BinarySearchFunc(s, e, compare); {
	case isMember == found:
		return s
	case isMember:
		return slices.Insert(s, i, e)
	default:
		return deleteAt(s, i)
	}
}

// deleteAt moves the shorter part of a list, because a queue loses its oldest entries first.
func deleteAt(s []*Entry, i int) []*Entry {
	if i >= len(s)/2 {
		return slices.Delete(s, i, i+1)
	}
	copy(s[1:], s[:i])
	s[0] = nil
	return s[1:]
}

func setMember(set map[*Entry]struct{}, e *Entry, isMember bool) {
	if isMember {
		set[e] = struct{}{}
	} else {
		delete(set, e)
	}
}
