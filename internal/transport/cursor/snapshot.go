package cursor

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// snapshot is what the gateway reads of the answer to edge.<c>.join: the last
// status of each category, in the order of the stream. Everything newer has a
// sequence above UpTo.
type snapshot struct {
	Epoch    string `json:"-"` // of all sequences
	UpTo     uint64 `json:"up_to_seq"`
	Statuses []struct {
		Sequence uint64          `json:"seq"`
		Subject  string          `json:"subject"`
		Status   json.RawMessage `json:"status"`
	} `json:"statuses"`
	// LeftOut are those that the answer had no room for.
	LeftOut []struct {
		Category status.Category `json:"category"`
		Sequence uint64          `json:"seq"`
	} `json:"left_out"`
}

// before is the place after which the stream has the statuses of the snapshot, those
// that were left out too, and everything newer, and nothing else of these categories.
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

// readSnapshot asks the edge. The error is made by clienterr.End.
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
		return snapshot{}, clienterr.End(clienterr.ClosePassing(clienterr.ReasonUnavailable))
	}
	reply.Snapshot.Epoch = reply.Epoch
	return *reply.Snapshot, nil
}
