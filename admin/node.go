package admin

import (
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// Members manages the storage nodes of the cluster.
type Members interface {
	// RemoveMember removes a permanently lost node from the cluster.
	RemoveMember(ctx context.Context, name string) error
}

func (s *Service) removeNode(ctx context.Context, r NodeRequest) (any, error) {
	err := s.opts.Members.RemoveMember(ctx, r.Name)
	for _, callerErr := range []error{engine.ErrNotDataNode, engine.ErrUnknownMember, engine.ErrMemberRunning, engine.ErrNoQuorum} {
		if errors.Is(err, callerErr) {
			return nil, ErrBadRequest.Withf("%s", truncate(err.Error()))
		}
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindNodeRemoved, "", "", "node removed: "+r.Name)
	return r, nil
}

// NodeRequest is both the request and the reply of node.remove.
type NodeRequest struct {
	Name string `json:"name"` // server_name in its nats.conf
}
