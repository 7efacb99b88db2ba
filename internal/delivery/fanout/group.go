package fanout

import (
	"errors"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// upstreamQueue returns the server-side name of a client's queue group, or "" for none.
// nats.conf reserves the prefix for the fan-out. Without it, a client could join a service's
// group of the same name and take a share of its messages. All nodes use the same name, so a
// group spans the cluster.
func upstreamQueue(queue string) string {
	if queue == "" {
		return ""
	}
	return "browsers." + status.SafeToken(queue)
}

// group holds the upstreams of one queue group. Each message goes to one member among all
// upstreams whose pattern matches. This mirrors nats-server, which chooses among a group's
// matching subscriptions regardless of their patterns, and tries the next one if the chosen one
// has reached its message limit (2.15.2, server/client.go:5655 and 3952). The server sees only
// one subscription per pattern from this node, so its choice among them is ignored.
//
// All upstreams of a group use the same shard, so that each member receives its messages in
// stream order.
type group struct {
	upstreams  []*upstream  // guarded by upstreamSet.mu; copied on write
	nextMember int          // round-robin counter, owned by the shard goroutine
	creator    groupCreator // guarded by upstreamSet.mu
}

// MaxGroups limits the queue groups that one user may create in a conversation. The server
// sends a separate copy of each message per group, over the connection that all topics share.
// Around 3,000 groups are enough for the server to close that connection, which affects every
// subscriber.
const MaxGroups = 10

// ErrTooManyGroups is returned when a subscription would exceed MaxGroups.
var ErrTooManyGroups = errors.New("user has reached the limit of queue groups in this conversation")

// groupCreator identifies a user within the conversation given by a groupKey's root.
type groupCreator struct {
	user status.UserID
	root string
}

// groupKey identifies a queue group by its name and the first two subject tokens. Subjects with
// different roots cannot overlap, unless a pattern has a wildcard there.
type groupKey struct{ queue, root string }

func groupOf(queue, subject string) groupKey {
	first := strings.IndexByte(subject, '.') + 1
	if second := strings.IndexByte(subject[first:], '.'); second >= 0 {
		subject = subject[:first+second]
	}
	return groupKey{queue, subject}
}

// checkGroupLimitLocked returns ErrTooManyGroups if the subscription would create more than
// MaxGroups groups for the user. upstreamSet.mu must be held.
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

// joinGroupLocked adds the upstream to its group. A new group counts against the limit of user
// u. upstreamSet.mu must be held.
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

// leaveGroupLocked removes the upstream from its group. upstreamSet.mu must be held.
func (s *upstreamSet) leaveGroupLocked(f *upstream) {
	g := f.group
	g.upstreams = slices.DeleteFunc(slices.Clone(g.upstreams), func(other *upstream) bool { return other == f })
	if len(g.upstreams) > 0 {
		return
	}
	delete(s.groups, groupOf(f.key.queue, f.key.subject))
	s.groupsByCreator[g.creator]--
	if s.groupsByCreator[g.creator] == 0 {
		delete(s.groupsByCreator, g.creator)
	}
}

// deliverToGroup delivers a message to one member of the group. The upstream that received it
// may have been closed since.
func (s *upstreamSet) deliverToGroup(from upstreamKey, m *topic.Message) {
	s.mu.Lock()
	g := s.groups[groupOf(from.queue, from.subject)]
	var topics []*upstream
	if g != nil {
		topics = g.upstreams
	}
	s.mu.Unlock()
	var buf [8][]topic.Recipient
	lists := buf[:0]
	n := 0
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
