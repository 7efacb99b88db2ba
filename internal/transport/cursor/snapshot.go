package cursor

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// snapshot is the part of the edge.<c>.join reply that holds the last status of each category,
// in stream order. All newer statuses have a sequence above UpTo.
type snapshot struct {
	Epoch    string `json:"-"` // applies to all sequences
	UpTo     uint64 `json:"up_to_seq"`
	Statuses []struct {
		Sequence uint64          `json:"seq"`
		Subject  string          `json:"subject"`
		Status   json.RawMessage `json:"status"`
	} `json:"statuses"`
	// LeftOut lists the statuses that did not fit in the reply.
	LeftOut []struct {
		Category status.Category `json:"category"`
		Sequence uint64          `json:"seq"`
	} `json:"left_out"`
}

// startPosition returns the position from which a replay yields the snapshot's statuses,
// including those left out, and all newer ones, but no older statuses of these categories.
func (s snapshot) startPosition(c status.ConversationID) streampos.Position {
	p := streampos.Position{Epoch: s.Epoch, After: s.UpTo, Seen: map[string]uint64{}}
	for _, st := range s.LeftOut {
		p.Seen[status.Subject(c, st.Category)] = st.Sequence - 1
	}
	for _, st := range s.Statuses {
		p.Seen[st.Subject] = st.Sequence - 1
	}
	for _, seq := range p.Seen {
		p.After = min(p.After, seq)
	}
	return p
}

// readSnapshot requests the snapshot from the edge. Errors are created by clienterr.End.
func readSnapshot(b *clientconn.Session, c status.ConversationID) (snapshot, error) {
	m, err := b.RequestJoin(c)
	if err != nil {
		return snapshot{}, err
	}
	var reply struct {
		Epoch    string
		Snapshot *snapshot
	}
	if err := json.Unmarshal(m.Data, &reply); err != nil || reply.Snapshot == nil {
		return snapshot{}, clienterr.End(clienterr.CloseTransient(clienterr.ReasonUnavailable))
	}
	reply.Snapshot.Epoch = reply.Epoch
	return *reply.Snapshot, nil
}
