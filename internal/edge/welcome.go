package edge

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Welcome is the reply to a join request.
type Welcome struct {
	Conversation status.ConversationID `json:"conversation"`
	// Categories lists the conversation's default categories, followed by its custom ones.
	Categories []status.Category `json:"categories"`
	Limits     Limits            `json:"limits"`
	// Presence lists the members in order of arrival, like edge.<c>.presence. It has at most
	// 100 entries; PresenceTruncated is true if there are more.
	Presence          []presence.Member `json:"presence"`
	PresenceTruncated bool              `json:"presence_truncated,omitempty"`
	// Epoch identifies the instance of the stream to which the snapshot's sequences refer.
	// Clients must store it with every position.
	Epoch    string   `json:"epoch"`
	Snapshot Snapshot `json:"snapshot"`
	// Deleted is the value of status.HeaderDeleted for the last deletion before the snapshot, or 0.
	Deleted uint64 `json:"deleted,omitempty"`
}

// Snapshot holds the last status of each category, as of one stream sequence.
type Snapshot struct {
	// UpToSequence is the stream's last sequence at the time of the snapshot, even if the
	// conversation has no status yet. Every newer status has a greater Nats-Sequence.
	UpToSequence uint64 `json:"up_to_seq"`
	// Statuses is sorted by sequence.
	Statuses []StoredStatus `json:"statuses"`
	// Truncated is true if the oldest statuses were omitted to limit the size of the reply.
	// LeftOut lists them, so that a history request can fetch them.
	Truncated bool      `json:"truncated,omitempty"`
	LeftOut   []LeftOut `json:"left_out,omitempty"`
}

// LeftOut identifies a category whose last status was omitted from a snapshot.
type LeftOut struct {
	Category status.Category `json:"category"`
	Sequence uint64          `json:"seq"`
}

// StoredStatus is one status of a snapshot.
type StoredStatus struct {
	Sequence uint64 `json:"seq"`
	Subject  string `json:"subject"`
	// Status is the message as it was stored, see status.Message.
	Status json.RawMessage `json:"status"`
}

// storedStatusOverhead is the maximum encoded size of a StoredStatus in a list, excluding its
// subject and status.
const storedStatusOverhead = len(`{"seq":18446744073709551615,"subject":"","status":},`)

// encode returns w as JSON. The statuses are known to be well-formed and are copied verbatim.
// encoding/json would scan them again, which for a large snapshot takes a millisecond of CPU
// time away from deliveries.
func (w Welcome) encode() ([]byte, error) {
	statuses := w.Snapshot.Statuses
	w.Snapshot.Statuses = []StoredStatus{}
	envelope, err := strictjson.Encode(w)
	if err != nil {
		return nil, err
	}
	size := len(envelope)
	for _, st := range statuses {
		size += storedStatusOverhead + len(st.Subject) + len(st.Status)
	}
	const marker = `"statuses":[` // cannot match inside a string, where quotes are escaped
	offset := bytes.Index(envelope, []byte(marker)) + len(marker)
	out := append(make([]byte, 0, size), envelope[:offset]...)
	for i, st := range statuses {
		subject, err := json.Marshal(st.Subject)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			out = append(out, ',')
		}
		out = strconv.AppendUint(append(out, `{"seq":`...), st.Sequence, 10)
		out = append(append(out, `,"subject":`...), subject...)
		out = append(append(out, `,"status":`...), st.Status...)
		out = append(out, '}')
	}
	return append(out, envelope[offset:]...), nil
}
