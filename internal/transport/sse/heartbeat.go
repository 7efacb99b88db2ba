package sse

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// A heartbeat is a comment, which EventSource hides from scripts. It is an event only on request,
// because some readers take every event for a status.

// appendHeartbeatEvent appends a heartbeat, if the client has asked for them as events. It has no
// id, so the client keeps its position. Like all events of the latest feed, it names its type.
func (s *Stream) appendHeartbeatEvent(b []byte) []byte {
	if !s.heartbeatIsEvent {
		return b
	}
	data := fmt.Appendf(nil, `{"type":"heartbeat","interval_ms":%d}`, s.endpoint.opts.PingInterval.Milliseconds())
	return appendEvent(b, "heartbeat", data)
}

func (s *Stream) heartbeat() []byte {
	if s.heartbeatIsEvent {
		return s.appendHeartbeatEvent(nil)
	}
	return []byte(":\n\n")
}

// sendHeartbeats sends a heartbeat at intervals until the stream ends, and returns why it ended.
func (s *Stream) sendHeartbeats() clienterr.CloseReason {
	heartbeat := s.framing.frame(s.heartbeat(), 0)
	for {
		// Heartbeats keep proxies from timing the stream out, and let the kernel detect a dead
		// client through missing TCP acknowledgements; see setUserTimeout.
		interval := s.endpoint.opts.PingInterval
		jitter := rand.N(interval * 2 / 5)
		if err := s.Conn().SetReadDeadline(pause.Deadline(time.Now().Add(-jitter), interval)); err != nil {
			return clienterr.CloseNormal()
		}
		if s.IsClosing() {
			return clienterr.CloseNormal() // the deadline above may have replaced the one set by Close
		}
		if closing, ended := s.awaitInput(); ended {
			return closing
		}
		s.Outbox().Put(heartbeat)
	}
}
