package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

const kindMembers = "data-nodes"

// Remover removes lost data nodes and edges. It works on either kind of node.
type Remover struct {
	peers  *peers.Peers
	engine *engine.Engine
}

// NewRemover registers the handler for the edges' requests and returns a Remover.
func NewRemover(p *peers.Peers, e *engine.Engine) *Remover {
	if e.Stores() {
		peers.Handle(p, kindMembers, func(_ context.Context, name string) (engine.Members, error) { return e.MembersNaming(name) })
	}
	return &Remover{p, e}
}

// RemoveMember removes the node with this server_name from the replica groups, the node list
// and the metrics. It returns the errors of engine.Engine.RemoveMember.
func (r *Remover) RemoveMember(ctx context.Context, name string) error {
	if decoded, err := status.UserIDFromToken(name); err == nil { // lists and metrics show "a.b" as "a=2Eb"
		name = string(decoded)
	}
	node := status.SafeToken(name)
	err := r.removeDataNode(ctx, name)
	switch {
	case err == nil:
		r.peers.Forget(ctx, node)
	case !errors.Is(err, engine.ErrUnknownMember):
	case r.peers.Running(node):
		return fmt.Errorf("%s: %w", name, engine.ErrMemberRunning)
	case r.peers.Forget(ctx, node): // an edge, or a data node that was removed before
		return nil
	}
	return err
}

func (r *Remover) removeDataNode(ctx context.Context, name string) error {
	if r.engine.Stores() {
		return r.engine.RemoveMember(ctx, name)
	}
	replies, _ := peers.Request[engine.Members](ctx, r.peers, kindMembers, name)
	if len(replies) == 0 {
		return fmt.Errorf("%w, and none replied: try again, or use a data node", engine.ErrNotDataNode)
	}
	for _, reply := range replies {
		if slices.Contains(reply.Value.Running, name) {
			return fmt.Errorf("%s: %w", name, engine.ErrMemberRunning)
		}
	}
	bestConnected := slices.MaxFunc(replies, func(a, b peers.Reply[engine.Members]) int { return len(a.Value.Running) - len(b.Value.Running) })
	return r.engine.RemoveMemberOf(ctx, bestConnected.Value, name)
}
