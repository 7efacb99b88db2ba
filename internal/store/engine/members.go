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

// Why a member cannot be removed.
var (
	// ErrNoMembers: this server is alone, or stores nothing.
	ErrNotDataNode = errors.New("this server is not a storage node of a cluster")
	// ErrNoMember: the cluster has nobody of that name.
	ErrUnknownMember = errors.New("the cluster has no such node")
	// ErrMemberRuns: it would go on, and serve without storing anything.
	ErrMemberRunning = errors.New("the node is still running: shut it down permanently first")
	// ErrNoQuorum: too few are left to agree on anything.
	ErrNoQuorum = errors.New("the cluster has no quorum: start another node first")
)

// Members are the servers that store for the cluster, by their server_name.
type Members struct {
	Running []string
	Gone    []string // not connected to this one
	Quorum  int      // how many have to run
}

// Members returns those of now, as this server sees them.
func (e *Engine) Members() (Members, error) { return e.members("") }

// members is Members with one more name to recognise: of a node that has been gone since this
// server started, nats-server knows only the peer id.
func (e *Engine) members(known string) (m Members, err error) {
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
		case other.Name == srv.Name(): // it is among them when a member was removed (2.15.2)
		case other.Offline, connected[status.SafeToken(other.Name)].IsZero(): // Offline comes minutes late when one was killed
			m.Gone = append(m.Gone, other.Name)
		default:
			m.Running = append(m.Running, other.Name)
		}
	}
	slices.Sort(m.Running)
	slices.Sort(m.Gone)
	return m, nil
}

// RemoveMember has the cluster forget a server that is gone for good. Its streams get
// another replica as soon as there is a server of another name; one of the same is not
// taken for five minutes (nats-server 2.15.2).
func (e *Engine) RemoveMember(ctx context.Context, name string) error {
	m, err := e.members(name)
	switch {
	case err != nil:
		return err
	case slices.Contains(m.Running, name):
		return fmt.Errorf("%s: %w", name, ErrMemberRunning)
	case !slices.Contains(m.Gone, name):
		return fmt.Errorf("%s: %w; its nodes are %s", status.Quote(name), ErrUnknownMember, strings.Join(append(m.Running, m.Gone...), ", "))
	case len(m.Running) < m.Quorum:
		return fmt.Errorf("%w (%d of %d running, %d needed)", ErrNoQuorum, len(m.Running), len(m.Running)+len(m.Gone), m.Quorum)
	}
	return e.withConn(natsconf.ComponentMembers, func(nc *nats.Conn) error { return removePeer(ctx, nc, name) })
}

// ForgetPast has a server that joins the cluster take the streams as they are now, in place
// of all that was done to them. One that reads how a stream was restored panics (nats-server
// 2.15.2, monitorStream). Alone it does nothing.
func (e *Engine) ForgetPast(ctx context.Context) error {
	if !e.conf.Clustered() {
		return nil
	}
	return e.withConn(natsconf.ComponentMembers, func(nc *nats.Conn) error { return compactMetaLog(ctx, nc) })
}
