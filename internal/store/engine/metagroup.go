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

// The meta group is the Raft group that tracks a cluster's servers and streams. Its leader
// accepts these requests only from the system account (nats-server 2.15.2).

const (
	// metaTimeout limits a whole request, including a leader election.
	metaTimeout = 20 * time.Second
	// metaReplyTimeout limits each attempt.
	metaReplyTimeout = time.Second
)

// removePeer removes a server from the meta group. It uses the peer ID, because a leader that
// started after the server left does not know its name.
func removePeer(ctx context.Context, nc *nats.Conn, name string) error {
	request, err := json.Marshal(server.JSApiMetaServerRemoveRequest{Server: name, Peer: peerID(name)})
	if err != nil {
		return err
	}
	err = metaRequest(ctx, nc, server.JSApiRemoveServer, request, func(apiErr error, retried bool) bool {
		return retried && server.IsNatsErr(apiErr, server.JSClusterServerNotMemberErr) // an earlier attempt succeeded, but its reply was lost
	})
	if err != nil {
		return fmt.Errorf("remove %s from the cluster: %w", name, err)
	}
	return nil
}

// compactMetaLog makes the meta leader step down, because a new leader first writes a snapshot
// of the current state. Servers that join later start from that snapshot.
func compactMetaLog(ctx context.Context, nc *nats.Conn) error {
	if err := stepDownMetaLeader(ctx, nc); err != nil {
		return fmt.Errorf("compact the cluster's metadata log: %w", err)
	}
	return nil
}

func stepDownMetaLeader(ctx context.Context, nc *nats.Conn) error {
	return metaRequest(ctx, nc, server.JSApiLeaderStepDown, nil, func(error, bool) bool { return false })
}

// metaRequest retries until the meta leader replies, which it does not during an election.
// isSuccess reports whether an error reply counts as success, given whether the request was
// retried.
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
