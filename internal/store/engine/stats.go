package engine

import (
	"errors"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Stats holds the server's own statistics, from Varz and Jsz.
type Stats struct {
	Connections      int    // currently open, including internal ones
	TotalConnections uint64 // since the server started
	Subscriptions    int
	InMsgs, OutMsgs  int64
	InBytes          int64
	OutBytes         int64
	SlowConsumers    int64
	MemoryBytes      int64 // memory of the whole process

	StoreBytes       uint64 // JetStream, on disk
	StoreMemoryBytes uint64 // JetStream, in memory
	APIRequests      uint64 // requests to the JetStream API
	APIErrors        uint64

	Streams []StreamStats
}

// StreamStats is one stream's state.
type StreamStats struct {
	Name         string
	Messages     uint64
	Bytes        uint64
	Subjects     int // subjects with at least one message
	LastSequence uint64
	MaxBytes     int64         // 0: no limit
	MaxAge       time.Duration // 0: no limit
	OldestAge    time.Duration // 0: no message
}

// Stats queries the server, which takes about 0.1 ms.
func (e *Engine) Stats() (Stats, error) {
	srv, err := e.dialableServer()
	if err != nil {
		return Stats{}, err
	}
	v, varErr := srv.Varz(nil)
	j, jsErr := srv.Jsz(&server.JSzOptions{Streams: true, Config: true})
	if err := errors.Join(varErr, jsErr); err != nil {
		return Stats{}, err
	}
	s := Stats{
		Connections: v.Connections, TotalConnections: v.TotalConnections, Subscriptions: int(v.Subscriptions),
		InMsgs: v.InMsgs, OutMsgs: v.OutMsgs, InBytes: v.InBytes, OutBytes: v.OutBytes,
		SlowConsumers: v.SlowConsumers, MemoryBytes: v.Mem,
		StoreBytes: j.Store, StoreMemoryBytes: j.Memory, APIRequests: j.API.Total, APIErrors: j.API.Errors,
	}
	for _, account := range j.AccountDetails {
		for _, st := range account.Streams {
			stats := StreamStats{
				Name: st.Name, Messages: st.State.Msgs, Bytes: st.State.Bytes,
				Subjects: st.State.NumSubjects, LastSequence: st.State.LastSeq,
			}
			if st.Config != nil {
				stats.MaxBytes = max(st.Config.MaxBytes, 0)
				stats.MaxAge = st.Config.MaxAge
			}
			if st.State.Msgs > 0 {
				stats.OldestAge = time.Since(st.State.FirstTime)
			}
			s.Streams = append(s.Streams, stats)
		}
	}
	return s, nil
}
