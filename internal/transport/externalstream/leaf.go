package externalstream

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// A fetched message comes in base64, so the reply can exceed max_payload. Clients and routes accept such a
// reply, but a leaf node closes its connection to the hub (nats-server 2.15.3). No request returns a
// message's sequence, time or size without the message. This file has what the reader does instead.

const (
	// fetchOverhead exceeds the JSON around a fetched message.
	fetchOverhead = 1024
	// firstIdleCheck is how long a direct request waits before it asks whether anything is left to read.
	firstIdleCheck = 50 * time.Millisecond
)

var errLeaderless = errors.New("it has no leader")

// mayCrossLeaf is false if the stream is known to be on the connection's own server or cluster.
func (r remote) mayCrossLeaf() bool {
	info := r.info.Load()
	switch {
	case info == nil || info.Cluster == nil || info.Cluster.Name != r.nc.ConnectedClusterName():
		return true
	case info.Cluster.Name == "":
		return info.Cluster.Leader != r.nc.ConnectedServerName()
	}
	return false
}

// canFetch reports whether a delivered message can be fetched later.
func (r remote) canFetch(m *message) bool {
	replyBytes := base64.StdEncoding.EncodedLen(m.Size()) + fetchOverhead
	return int64(replyBytes) <= r.nc.MaxPayload() || !r.mayCrossLeaf()
}

// sequenceAfter returns the stream's last sequence, or 0 if it has no message on the subjects.
func (r remote) sequenceAfter(ctx context.Context, subjects string) (uint64, error) {
	// With this offset, the reply counts the subjects and lists none.
	body := fmt.Appendf(nil, `{"subjects_filter":%q,"offset":%d}`, subjects, math.MaxInt32)
	reply, err := r.request(ctx, r.apiSubject("STREAM.INFO."+r.opts.Stream), body)
	if err != nil {
		return 0, err
	}
	var info struct {
		Error   *jetstream.APIError
		Total   int
		State   jetstream.StreamState
		Cluster *jetstream.ClusterInfo
	}
	switch err := json.Unmarshal(reply.Data, &info); {
	case err != nil:
		return 0, err
	case info.Error != nil && info.Error.ErrorCode == jetstream.JSErrCodeStreamNotFound:
		return 0, nil
	case info.Error != nil:
		return 0, info.Error
	case info.Cluster != nil && info.Cluster.Leader == "": // a replica that lags may have replied
		return 0, errLeaderless
	case info.Total == 0:
		return 0, nil
	}
	return info.State.LastSeq, nil
}

// awaitSequence waits for a result of lastSequenceOf. The reader never reaches one that belongs to another
// subject, or to a deleted message.
func (r *Reader) awaitSequence(ctx context.Context, from remote, c status.ConversationID, seq uint64) error {
	for patience := firstIdleCheck; ; patience = min(2*patience, time.Second) {
		limited, cancel := context.WithTimeout(ctx, patience)
		err := r.progress.await(limited, seq)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if r.Lag() == 0 && r.hasReadAllOf(ctx, from, c) {
			return nil
		}
	}
}

// hasReadAllOf asks the consumer first, so that the fetch finds nothing. The consumer alone is no proof,
// because it may be on a replica that lags.
func (r *Reader) hasReadAllOf(ctx context.Context, from remote, c status.ConversationID) bool {
	passed := r.progress.passed()
	if hasBacklog, err := from.hasBacklog(ctx, passed); err != nil || hasBacklog {
		return false
	}
	next, err := from.fetch(ctx, query{Seq: passed + 1, Next: r.subjectsOf(c)})
	return err == nil && next == nil
}
