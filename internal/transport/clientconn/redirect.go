package clientconn

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// SetReconnects records that the client resumes after a disconnect, and is expected to keep trying
// for as long as an outage lasts.
func (s *Session) SetReconnects() { s.reconnects.Store(true) }

// Redirect closes the sessions that were opened before a time, so that their clients try another
// node, and returns their number. Unless all is set, it closes only those of SetReconnects.
func (h *Hub) Redirect(openedBefore time.Time, all bool) (count int) {
	for _, s := range h.allSessions() {
		if s.openedAt.Before(openedBefore) && (all || s.reconnects.Load()) && s.ctx.Err() == nil {
			s.Close(clienterr.CloseTransient(clienterr.ReasonUnavailable))
			count++
		}
	}
	return count
}
