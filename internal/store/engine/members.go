package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// Errors returned by RemoveMember.
var (
	// ErrNotDataNode means that this server is standalone or an edge.
	ErrNotDataNode = errors.New("this server is not a storage node of a cluster")
	// ErrUnknownMember means that the cluster has no node with that name.
	ErrUnknownMember = errors.New("the cluster has no such node")
	// ErrMemberRunning means that the node is still running. If removed, it would keep serving
	// without storing anything.
	ErrMemberRunning = errors.New("the node is still running: shut it down permanently first")
	// ErrNoQuorum means that too few nodes are running to change the membership.
	ErrNoQuorum = errors.New("the cluster has no quorum: start another node first")
)

// Members lists the cluster's data nodes by server_name.
type Members struct {
	Running []string `json:"running"`
	Gone    []string `json:"gone"`   // not connected to this node
	Quorum  int      `json:"quorum"` // the number that must be running
}

// Members returns the current data nodes, as seen by this server.
func (e *Engine) Members() (Members, error) { return e.MembersNaming("") }

// MembersNaming is like Members, but also resolves the peer ID of the name known. nats-server has
// only the peer ID of a node that has been down since this server started.
func (e *Engine) MembersNaming(known string) (m Members, err error) {
	srv := e.running()
	if srv == nil {
		return m, ErrNotRunning
	}
	info, err := srv.Jsz(&server.JSzOptions{})
	if err != nil {
		return m, err
	}
	if info.Meta == nil {
		return m, ErrNotDataNode
	}
	connected := e.Linked()
	m = Members{Running: []string{srv.Name()}, Quorum: quorum.Majority(info.Meta.Size)}
	for _, other := range info.Meta.Replicas {
		if other.Peer == peerID(known) {
			other.Name = known
		}
		switch {
		case other.Name == srv.Name(): // listed as its own peer after a member was removed (nats-server 2.15.2)
		case other.Offline, connected[status.SafeToken(other.Name)].IsZero(): // Offline is set only minutes after a node is killed
			m.Gone = append(m.Gone, other.Name)
		default:
			m.Running = append(m.Running, other.Name)
		}
	}
	slices.Sort(m.Running)
	slices.Sort(m.Gone)
	return m, nil
}

// RemoveMember removes a permanently lost node from the cluster. Its streams get a new replica
// as soon as a node with another name is available. The same name is rejected for five minutes
// (nats-server 2.15.2).
func (e *Engine) RemoveMember(ctx context.Context, name string) error {
	m, err := e.MembersNaming(name)
	if err != nil {
		return err
	}
	return e.RemoveMemberOf(ctx, m, name)
}

// RemoveMemberOf is like RemoveMember, given a data node's result of MembersNaming. It also
// works on an edge.
func (e *Engine) RemoveMemberOf(ctx context.Context, m Members, name string) error {
	switch {
	case slices.Contains(m.Running, name):
		return fmt.Errorf("%s: %w", name, ErrMemberRunning)
	case !slices.Contains(m.Gone, name):
		return fmt.Errorf("%s: %w; its nodes are %s", status.Quote(name), ErrUnknownMember, strings.Join(append(m.Running, m.Gone...), ", "))
	case len(m.Running) < m.Quorum:
		return fmt.Errorf("%w (%d of %d running, %d needed)", ErrNoQuorum, len(m.Running), len(m.Running)+len(m.Gone), m.Quorum)
	}
	return e.withConn(natsconf.ComponentMembers, func(nc *nats.Conn) error { return removePeer(ctx, nc, name) })
}

// ForgetPast makes joining nodes start from the current state of the streams instead of
// replaying their history. A node that replays a stream restore panics (nats-server 2.15.2,
// monitorStream). It does nothing on a standalone server.
func (e *Engine) ForgetPast(ctx context.Context) error {
	if !e.conf.Clustered() {
		return nil
	}
	return e.withConn(natsconf.ComponentMembers, func(nc *nats.Conn) error { return compactMetaLog(ctx, nc) })
}
