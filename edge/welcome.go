package edge

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Welcome is the answer to a join.
type Welcome struct {
	Conversation status.ConversationID `json:"conversation"`
	// Categories are those that the conversation has: the default ones, then
	// its own.
	Categories []status.Category `json:"categories"`
	Limits     Limits            `json:"limits"`
	// Presence is who is present, in the order of arrival, as edge.<c>.presence
	// answers it; at most the first hundred, then PresenceTruncated is true.
	Presence          []presence.Member `json:"presence"`
	PresenceTruncated bool              `json:"presence_truncated,omitempty"`
	// Epoch names the life of the stream that the snapshot's sequences are of. It
	// belongs to every place that is kept.
	Epoch    string   `json:"epoch"`
	Snapshot Snapshot `json:"snapshot"`
}

// Snapshot is the last status of each category, all true at one sequence.
type Snapshot struct {
	// UpToSequence: every status that is newer than the snapshot has a greater
	// Nats-Sequence. It is the stream's last one, also when the conversation has
	// no status yet.
	UpToSequence uint64 `json:"up_to_seq"`
	// Statuses are in the order of their sequences.
	Statuses []StoredStatus `json:"statuses"`
	// Truncated is true when the oldest were left out because the answer would have
	// become too large. LeftOut says which: a history brings them.
	Truncated bool      `json:"truncated,omitempty"`
	LeftOut   []LeftOut `json:"left_out,omitempty"`
}

// LeftOut is a category whose last status is not in a snapshot.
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

// storedBytes is what a StoredStatus takes in a list at most, beside its subject and status.
const storedStatusOverhead = len(`{"seq":18446744073709551615,"subject":"","status":},`)

// encode is the welcome in JSON. Its statuses are well-formed, and are copied in as they
// are: encoding/json would read each of their bytes once more, which for a large snapshot
// keeps a processor from deliveries for a millisecond.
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
	const marker = `"statuses":[` // in no string, where quotes are escaped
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
