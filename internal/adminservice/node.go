package adminservice

import (
	"context"
	"errors"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// Members manages the storage nodes of the cluster.
type Members interface {
	// RemoveMember removes a permanently lost node from the cluster.
	RemoveMember(ctx context.Context, name string) error
}

func (s *Service) removeNode(ctx context.Context, r admin.NodeRequest) (any, error) {
	err := s.opts.Members.RemoveMember(ctx, r.Name)
	for _, callerErr := range []error{engine.ErrNotDataNode, engine.ErrUnknownMember, engine.ErrMemberRunning, engine.ErrNoQuorum} {
		if errors.Is(err, callerErr) {
			return nil, admin.ErrBadRequest.Withf("%s", truncate(err.Error()))
		}
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindNodeRemoved, "", "", "node removed: "+r.Name)
	return r, nil
}

func (s *Service) traffic(ctx context.Context, _ struct{}) (any, error) {
	return s.opts.Fleet.CollectTraffic(ctx), nil
}

type failuresRequest struct {
	Conversation status.ConversationID `json:"conversation"`
	Key          string                `json:"key"`
}

func (s *Service) listFailures(ctx context.Context, r failuresRequest) (any, error) {
	if _, err := status.ParseConversationID(string(r.Conversation)); err != nil && r.Conversation != "" {
		return nil, admin.ErrBadRequest.Withf("%s", err)
	}
	return s.opts.Fleet.CollectFailures(ctx, clusteradmin.FailureQuery{Conversation: r.Conversation, Key: r.Key, Bytes: s.maxPageBytes()}), nil
}
