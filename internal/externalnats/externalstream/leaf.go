package externalstream

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A fetched message comes in base64, so the reply can exceed max_payload. Clients, routes and gateways
// accept such a reply, but a leaf node closes its connection to the hub (nats-server 2.15.3). No request
// returns a message's sequence, time or size without the message. This file and gaps.go have what the
// reader does instead.

const (
	// fetchOverhead exceeds the JSON around a fetched message.
	fetchOverhead = 1024
	// firstIdleCheck is how long a direct request waits before it asks whether anything is left to read.
	// Their server counts a message as pending shortly after it has acknowledged it.
	firstIdleCheck = 50 * time.Millisecond
)

var errLeaderless = errors.New("it has no leader")

// location is what a server of the other system tells about itself.
type location struct{ domain, cluster, server string }

// isClustered is false for a single leaf node, which gives its own name as that of its cluster.
func (l location) isClustered() bool { return l.cluster != "" && l.cluster != l.server }

// mayCrossLeaf takes two clusters of one domain for a supercluster. A cluster of leaf nodes that extends
// its hub's domain looks the same to a client.
func (l location) mayCrossLeaf(to location) bool {
	isSameCluster := l.cluster != "" && l.cluster == to.cluster && l.domain == to.domain
	switch {
	case l == to || isSameCluster:
		return false
	case !l.isClustered() || !to.isClustered():
		return true
	}
	return l.cluster != to.cluster && l.domain != to.domain
}

// mayCrossLeaf is false if the stream is known to be on the connection's server, cluster or supercluster.
func (r remote) mayCrossLeaf() bool {
	info := r.info.Load()
	if info == nil || info.Cluster == nil {
		return true
	}
	connected := location{r.nc.ConnectedDomain(), r.nc.ConnectedClusterName(), r.nc.ConnectedServerName()}
	return connected.mayCrossLeaf(location{info.Domain, info.Cluster.Name, info.Cluster.Leader})
}

// canFetch reports whether a delivered message can be fetched later.
func (r remote) canFetch(m *message) bool {
	replyBytes := base64.StdEncoding.EncodedLen(m.Size()) + fetchOverhead
	return int64(replyBytes) <= r.nc.MaxPayload() || !r.mayCrossLeaf()
}

// streamEnd is a bound on the messages of some subjects.
type streamEnd struct {
	seq     uint64 // the stream's last sequence, or 0 if it has no message on the subjects
	cluster *jetstream.ClusterInfo
}

func (r remote) findEnd(ctx context.Context, subjects string) (streamEnd, error) {
	// With this offset, the reply counts the subjects and lists none.
	body := fmt.Appendf(nil, `{"subjects_filter":%q,"offset":%d}`, subjects, math.MaxInt32)
	reply, err := r.request(ctx, r.apiSubject("STREAM.INFO."+r.opts.Stream), body)
	if err != nil {
		return streamEnd{}, err
	}
	var info struct {
		Error   *jetstream.APIError
		Total   int
		State   jetstream.StreamState
		Cluster *jetstream.ClusterInfo
	}
	switch err := json.Unmarshal(reply.Data, &info); {
	case err != nil:
		return streamEnd{}, err
	case info.Error != nil && info.Error.ErrorCode == jetstream.JSErrCodeStreamNotFound:
		return streamEnd{}, nil
	case info.Error != nil:
		return streamEnd{}, info.Error
	case info.Cluster != nil && info.Cluster.Leader == "": // a replica that lags may have replied
		return streamEnd{}, errLeaderless
	case info.Total == 0:
		return streamEnd{}, nil
	}
	return streamEnd{info.State.LastSeq, info.Cluster}, nil
}

// isKnownTo reports whether a consumer runs on a server that had the stream up to this end.
func (e streamEnd) isKnownTo(consumer *jetstream.ConsumerInfo) bool {
	if e.cluster == nil || consumer.Cluster == nil {
		return true
	}
	host := consumer.Cluster.Leader
	isCurrent := func(replica *jetstream.PeerInfo) bool { return replica.Name == host && replica.Current }
	return host == e.cluster.Leader || slices.ContainsFunc(e.cluster.Replicas, isCurrent)
}

// awaitEnd waits for the messages of some subjects, and fetches none. The reader never reaches an end that
// belongs to another subject or to a deleted message, so a consumer with nothing left counts too.
func (r *Reader) awaitEnd(ctx context.Context, from remote, subjects string) error {
	end, err := from.findEnd(ctx, subjects)
	if err != nil {
		return err
	}
	for patience := firstIdleCheck; ; patience = min(2*patience, time.Second) {
		limited, cancel := context.WithTimeout(ctx, patience)
		err := r.progress.await(limited, end.seq)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		idle := r.idleConsumer(ctx, from)
		if idle == nil {
			continue
		}
		if end.isKnownTo(idle) {
			return nil
		}
		if later, err := from.findEnd(ctx, subjects); err == nil { // the replica may have caught up
			end = streamEnd{min(end.seq, later.seq), later.cluster}
		}
	}
}

// idleConsumer returns nil unless the reader has passed all that the consumer knows.
func (r *Reader) idleConsumer(ctx context.Context, from remote) *jetstream.ConsumerInfo {
	if r.Lag() > 0 {
		return nil
	}
	passed := r.progress.passed()
	info, err := from.findConsumer(ctx)
	if err != nil || hasUnread(info, passed) {
		return nil
	}
	// With replicas, a delivery is unacknowledged before the consumer's position includes it. Only a
	// waiting conversation keeps its messages unacknowledged for long.
	if info.NumAckPending > 0 && r.Waiting() == 0 {
		return nil
	}
	return info
}
