package fanout

import (
	"errors"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// upstreamQueue is the name that a queue group of browsers has at the server, "" for
// none: one that nobody else may use, by nats.conf. Under its own name it would be one
// with a group of services of that name, and a browser would take a part of what these
// are to get. The groups of all nodes are one.
func upstreamQueue(queue string) string {
	if queue == "" {
		return ""
	}
	return "browsers." + status.SafeToken(queue)
}

// group is the topics of one queue group. Each message goes to one member of all
// of them whose pattern matches. So does nats-server: it chooses among the matching
// subscriptions of a group, whatever their patterns, and goes on to the next one when
// that has had its last message (2.15.2, server/client.go:5655 and 3952). It knows
// one subscription of each pattern here, and which one it chose means nothing.
//
// All topics of a group belong to one shard, so that each member gets what it gets
// in the order of the stream.
type group struct {
	upstreams  []*upstream  // guarded by feedSet.mu; replaced as a whole
	nextMember int          // of the shard's goroutine
	creator    groupCreator // for whom it was begun; guarded by feedSet.mu
}

// MaxGroups is how many queue groups there may be that one user has begun in a
// conversation. The server sends each of them a copy of its own, on the connection by which
// everybody's statuses come: of 3,000 it was closed, with all who follow anything.
const MaxGroups = 10

// ErrGroups is returned for one more.
var ErrTooManyGroups = errors.New("user has reached the limit of queue groups in this conversation")

// member is a user in the conversation that the root of a groupKey names.
type groupCreator struct {
	user status.UserID
	root string
}

// groupKey names a queue group among the subjects that begin with the same two
// tokens: others do not meet, unless a pattern has a wildcard there.
type groupKey struct{ queue, root string }

func groupOf(queue, subject string) groupKey {
	first := strings.IndexByte(subject, '.') + 1
	if second := strings.IndexByte(subject[first:], '.'); second >= 0 {
		subject = subject[:first+second]
	}
	return groupKey{queue, subject}
}

// mayGroupLocked is ErrGroups when the subscription would be in one queue group too many
// that the user has begun; feedSet.mu is held.
func (s *upstreamSet) checkGroupLimitLocked(k upstreamKey, u status.UserID) error {
	if k.queue == "" || u == "" {
		return nil
	}
	gk := groupOf(k.queue, k.subject)
	if s.groups[gk] == nil && s.groupsByCreator[groupCreator{u, gk.root}] >= MaxGroups {
		return ErrTooManyGroups
	}
	return nil
}

// joinGroupLocked enters the topic, which is opened for the user; feedSet.mu is held.
func (s *upstreamSet) joinGroupLocked(f *upstream, u status.UserID) {
	key := groupOf(f.key.queue, f.key.subject)
	g := s.groups[key]
	if g == nil {
		g = &group{creator: groupCreator{u, key.root}}
		s.groups[key] = g
		s.groupsByCreator[g.creator]++
	}
	g.upstreams = append(slices.Clip(g.upstreams), f)
	f.group = g
}

// leaveGroupLocked takes the topic out; feedSet.mu is held.
func (s *upstreamSet) leaveGroupLocked(f *upstream) {
	g := f.group
	g.upstreams = slices.DeleteFunc(slices.Clone(g.upstreams), func(other *upstream) bool { return other == f })
	if len(g.upstreams) > 0 {
		return
	}
	delete(s.groups, groupOf(f.key.queue, f.key.subject))
	if s.groupsByCreator[g.creator]--; s.groupsByCreator[g.creator] == 0 {
		delete(s.groupsByCreator, g.creator)
	}
}

// passQueued hands a message to one member of the group. The topic that it came for
// may have ended meanwhile.
func (s *upstreamSet) deliverToGroup(from upstreamKey, m *topic.Message) {
	s.mu.Lock()
	g := s.groups[groupOf(from.queue, from.subject)]
	var topics []*upstream
	if g != nil {
		topics = g.upstreams
	}
	s.mu.Unlock()
	var buf [8][]topic.Recipient
	lists, n := buf[:0], 0
	for _, f := range topics {
		if natsproto.Matches(f.key.subject, m.Subject) {
			members := f.Recipients()
			lists = append(lists, members)
			n += len(members)
		}
	}
	if n == 0 {
		return
	}
	g.nextMember++
	for i := range n {
		if nth(lists, (g.nextMember+i)%n).Offer(m) {
			s.shared.CountDelivered(m, 1)
			return
		}
	}
	nth(lists, g.nextMember%n).Deliver(m)
	s.shared.CountDelivered(m, 1)
}

func nth(lists [][]topic.Recipient, i int) topic.Recipient {
	for _, l := range lists {
		if i < len(l) {
			return l[i]
		}
		i -= len(l)
	}
	panic("fanout: member index out of range")
}
