package checkpoint

import (
	"maps"
	"time"
)

// A heartbeat is a broadcast without records. It says that the sender still maintains its stored
// records, so no other node needs to adopt them.

func (k *Keeper) sendHeartbeat() {
	if len(k.peerSubs) > 0 {
		_ = k.nc.PublishMsg(k.newMessage(broadcastSubject(k.node), nil, periodic)) // the next one makes up for it
	}
}

func (s *Store) noteHeartbeat(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.heartbeats, func(_ string, at time.Time) bool { return time.Since(at) > lifetime })
	s.heartbeats[node] = time.Now()
}

// lastHeartbeat returns zero if the node has sent none.
func (s *Store) lastHeartbeat(node string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heartbeats[node]
}

// silenceLimit is the time in which a node sends several heartbeats.
func (s *Store) silenceLimit() time.Duration { return 3*s.opts.MaintainEvery + s.opts.WriteEvery }

// isSilent reports whether the node has missed several heartbeats.
func (s *Store) isSilent(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isSilentLocked(node, time.Now())
}

func (s *Store) isSilentLocked(node string, now time.Time) bool {
	return now.Sub(s.heartbeats[node]) > s.silenceLimit()
}
