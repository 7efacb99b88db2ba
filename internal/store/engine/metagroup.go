package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

// The meta group is the RAFT group that tracks a cluster's servers and streams. Its leader accepts
// these requests only from the system account (nats-server 2.15.2).

const (
	// metaTimeout is how long the cluster may take to agree, and to elect who is asked.
	metaTimeout = 20 * time.Second
	// metaReplyTimeout is how long the leader may take for an answer.
	metaReplyTimeout = time.Second
)

// removePeer has the cluster forget a server. It goes by the peer id, because a leader that has
// started since the server left does not know its name.
func removePeer(ctx context.Context, nc *nats.Conn, name string) error {
	request, err := json.Marshal(server.JSApiMetaServerRemoveRequest{Server: name, Peer: peerID(name)})
	if err != nil {
		return err
	}
	err = metaRequest(ctx, nc, server.JSApiRemoveServer, request, func(apiErr error, retried bool) bool {
		return retried && server.IsNatsErr(apiErr, server.JSClusterServerNotMemberErr) // the first answer was lost
	})
	if err != nil {
		return fmt.Errorf("remove %s from the cluster: %w", name, err)
	}
	return nil
}

// compactMetaLog has the group's log begin with what there is now: another server leads, and the
// first thing that a new leader does is to write that down. A server that joins then does not
// go through what has been.
func compactMetaLog(ctx context.Context, nc *nats.Conn) error {
	err := metaRequest(ctx, nc, server.JSApiLeaderStepDown, nil, func(error, bool) bool { return false })
	if err != nil {
		return fmt.Errorf("compact the cluster's metadata log: %w", err)
	}
	return nil
}

// metaRequest retries until the leader replies; nobody does during an election. done reports
// whether an error reply means success, and its again whether the request was sent before.
func metaRequest(ctx context.Context, nc *nats.Conn, subject string, request []byte, isSuccess func(apiErr error, retried bool) bool) error {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	attempts := 0
	policy := leader.Policy{Timeout: metaReplyTimeout, Delay: 100 * time.Millisecond, Retryable: func(error) bool { return true }}
	reply, err := leader.Retry(ctx, policy, func(ctx context.Context) (reply server.ApiResponse, err error) {
		attempts++
		m, err := nc.RequestWithContext(ctx, subject, request)
		if err == nil {
			err = json.Unmarshal(m.Data, &reply)
		}
		return reply, err
	})
	if err != nil {
		return err
	}
	if apiErr := reply.ToError(); apiErr != nil && !isSuccess(apiErr, attempts > 1) {
		return apiErr
	}
	return nil
}
