package journal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/statuswire/statuswire/status"
)

// Ack is JetStream's reply to a publish.
type Ack struct {
	Error     *status.Error `json:"error"`
	Seq       uint64        `json:"seq"`
	Duplicate bool          `json:"duplicate"`
}

// ParseAck reads a reply. One that is unreadable has ErrUnavailable.
func ParseAck(data []byte) (a Ack) {
	const usual = `{"stream":"STATUS","seq":`
	if len(data) > len(usual) && string(data[:len(usual)]) == usual {
		if seq, err := strconv.ParseUint(string(data[len(usual):len(data)-1]), 10, 64); err == nil {
			return Ack{Seq: seq}
		}
	}
	if err := json.Unmarshal(data, &a); err != nil {
		return Ack{Error: ErrUnavailable}
	}
	if a.Error == nil && a.Seq == 0 {
		return Ack{Error: ErrUnavailable}
	}
	return a
}

// DuplicateAck returns the reply of STATUS to a retry of the status at seq.
func DuplicateAck(seq uint64) []byte {
	return fmt.Appendf(nil, `{"stream":%q,"seq":%d,"duplicate":true}`, streamStatus, seq)
}

// StoredAck returns the reply of STATUS to the status at seq.
func StoredAck(seq uint64) []byte {
	return fmt.Appendf(nil, `{"stream":%q,"seq":%d}`, streamStatus, seq)
}

// WithField returns a copy of a reply with another member, given as JSON.
func WithField(ack []byte, member string) []byte {
	return slices.Concat(bytes.TrimSuffix(ack, []byte("}")), []byte(","), []byte(member), []byte("}"))
}
