package engine

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/status"
)

// Usage is one node's view of the streams that it stores.
type Usage struct {
	MetaLeader string        `json:"meta_leader,omitempty"` // the node that manages the cluster's streams
	Streams    []StreamUsage `json:"streams"`
}

// StreamUsage compares a stream with its retention. A limit of 0 means none.
type StreamUsage struct {
	Name     string    `json:"name"`
	Leader   string    `json:"leader,omitempty"`
	Replicas []Replica `json:"replicas,omitempty"` // the followers; only the leader knows them
	Messages uint64    `json:"messages"`
	Bytes    uint64    `json:"bytes"`
	Oldest   time.Time `json:"oldest,omitzero"`

	MaxBytes      int64   `json:"max_bytes"`
	MaxAgeSeconds float64 `json:"max_age_seconds"`
	MaxPerSubject int64   `json:"max_per_subject"`
}

// Replica is a follower of a stream.
type Replica struct {
	Node    string `json:"node"`
	Current bool   `json:"current"`
}

// Usage reads this server's streams. It is empty on an edge node and while the server is down.
func (e *Engine) Usage() (u Usage) {
	srv := e.running()
	if srv == nil {
		return u
	}
	info, err := srv.Jsz(&server.JSzOptions{Streams: true, Config: true})
	if err != nil {
		return u
	}
	if info.Meta != nil {
		u.MetaLeader = nodeName(info.Meta.Leader)
	}
	for _, account := range info.AccountDetails {
		for _, st := range account.Streams {
			u.Streams = append(u.Streams, e.streamUsage(st))
		}
	}
	return u
}

func (e *Engine) streamUsage(st server.StreamDetail) StreamUsage {
	s := StreamUsage{Name: st.Name, Messages: st.State.Msgs, Bytes: st.State.Bytes}
	if s.Messages > 0 {
		s.Oldest = st.State.FirstTime.UTC()
	}
	if c := st.Config; c != nil {
		s.MaxBytes = max(c.MaxBytes, 0)
		s.MaxAgeSeconds = c.MaxAge.Seconds()
		s.MaxPerSubject = max(c.MaxMsgsPer, 0)
	}
	if !e.Clustered() || st.Cluster == nil {
		return s
	}
	s.Leader = nodeName(st.Cluster.Leader)
	if s.Leader == e.Node() {
		for _, r := range st.Cluster.Replicas {
			s.Replicas = append(s.Replicas, Replica{nodeName(r.Name), r.Current && !r.Offline})
		}
	}
	return s
}

// nodeName returns what Node returns on the server of that name, or "" for no server.
func nodeName(serverName string) string {
	if serverName == "" {
		return ""
	}
	return status.SafeToken(serverName)
}
