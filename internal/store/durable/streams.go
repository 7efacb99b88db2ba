package durable

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	syncKind = "sync"
	// syncTimeout is long enough for an election.
	syncTimeout = 10 * time.Second
	// copyTimeout is how long followers may go without copying any of a restored stream. They
	// retry after 5 to 10 s.
	copyTimeout = 30 * time.Second
	// The pause between two rounds doubles from firstRetry to maxRetry.
	firstRetry = 2 * time.Millisecond
	maxRetry   = 250 * time.Millisecond
)

// Replica is a node's Raft state for a stream, read just before the node synced its files. It is
// zero on a node that has no replica.
type Replica struct {
	Leader    bool   `json:"leader,omitempty"`
	Quorum    int    `json:"quorum,omitempty"`
	Term      uint64 `json:"term,omitempty"`
	Committed uint64 `json:"committed,omitempty"`
	LastTerm  uint64 `json:"last_term,omitempty"` // term of the last entry in its log
	LastIndex uint64 `json:"last_index,omitempty"`
	Group     string `json:"group,omitempty"`  // a restored stream has a new Raft group
	Stored    uint64 `json:"stored,omitempty"` // last sequence in the stream's own files
}

// Node is the local server.
type Node interface {
	Clustered() bool
	// SyncsBeforeReply is false if the operator has chosen speed.
	SyncsBeforeReply() bool
	// SyncReplica syncs this node's files of a stream.
	SyncReplica(stream string) (Replica, error)
	// SyncAppended syncs the newest messages of a stream on a single server.
	SyncAppended(stream string) error
}

// Streams syncs streams wherever they are stored. Safe for concurrent use.
type Streams struct {
	node  Node
	peers *peers.Peers

	mu     sync.Mutex
	rounds map[string]*rounds // by stream
}

// NewStreams returns a Streams and registers its handler for the other nodes' requests. Call it
// before p starts.
func NewStreams(node Node, p *peers.Peers) *Streams {
	peers.Handle(p, syncKind, func(_ context.Context, stream string) (Replica, error) { return node.SyncReplica(stream) })
	return &Streams{node: node, peers: p, rounds: map[string]*rounds{}}
}

// Sync returns when every write to the stream that was acknowledged before the call is on disk: in
// a cluster, in the Raft log of a majority that includes the leader.
func (s *Streams) Sync(ctx context.Context, stream string) error {
	return s.collect(ctx, stream, &syncVotes{}, syncTimeout)
}

// SyncRestored is like Sync for a stream that was just restored. nats-server restores it on the
// leader only, and the followers then copy it outside the Raft log. SyncRestored also waits until
// a majority has done so, for as long as they make progress.
func (s *Streams) SyncRestored(ctx context.Context, stream string) error {
	count := syncVotes{restored: true}
	for {
		before := count.copied()
		err := s.collect(ctx, stream, &count, copyTimeout)
		if err == nil || ctx.Err() != nil || count.copied() <= before {
			return err
		}
	}
}

// collect makes the nodes sync until count has a majority.
func (s *Streams) collect(ctx context.Context, stream string, count *syncVotes, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	backoff := pause.Backoff{First: firstRetry, Max: maxRetry}
	for {
		own, err := s.syncLocal(ctx, stream)
		if !s.node.Clustered() {
			return err
		}
		done := err == nil && count.add("", own)
		if !done {
			peers.RequestEach(ctx, s.peers, syncKind, stream, func(node string, r Replica) bool {
				done = count.add(node, r)
				return !done
			})
		}
		if done {
			return nil
		}
		if !backoff.Wait(ctx.Done()) {
			return fmt.Errorf("stream %s was not synced on a majority of its replicas: %w", stream, ctx.Err())
		}
	}
}

// syncLocal syncs this node's replica. It returns when ctx ends, even if the disk hangs.
func (s *Streams) syncLocal(ctx context.Context, stream string) (Replica, error) {
	var own Replica
	result := make(chan error, 1)
	go func() { // exits when the system call returns
		var err error
		own, err = s.node.SyncReplica(stream)
		result <- err
	}()
	select {
	case err := <-result:
		return own, err
	case <-ctx.Done():
		return Replica{}, fmt.Errorf("sync stream %s: %w", stream, ctx.Err())
	}
}

// syncVotes collects the replies to one Sync.
type syncVotes struct {
	leader   Replica // the first reply of the newest leader, so the target does not move under load
	synced   map[string]Replica
	restored bool // a replica must also have stored the leader's messages
}

// copied grows while followers copy the leader's messages, but not with later writes.
func (v *syncVotes) copied() (n uint64) {
	for _, r := range v.synced {
		n += min(r.Stored, v.leader.Stored)
	}
	return n
}

// add reports whether a majority has synced all that the leader had committed. Logs that end in
// the same term are prefixes of one another, and a deposed leader finds no majority in its term.
func (v *syncVotes) add(node string, r Replica) bool {
	if v.synced == nil {
		v.synced = map[string]Replica{}
	}
	v.synced[node] = r
	if r.Leader && (!v.leader.Leader || r.Term > v.leader.Term) {
		r.Stored = max(r.Stored, v.leader.Stored) // a new leader may not have copied the stream yet
		v.leader = r
	}
	n := 0
	for _, r := range v.synced {
		if v.restored && (r.Group != v.leader.Group || r.Stored < v.leader.Stored) {
			continue
		}
		if r.Term == v.leader.Term && r.LastTerm >= v.leader.LastTerm && r.LastIndex >= v.leader.Committed {
			n++
		}
	}
	return v.leader.Leader && n >= v.leader.Quorum
}
