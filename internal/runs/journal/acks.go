package journal

import (
	"bytes"
	"encoding/json"
	"fmt"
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
func ParseAck(data []byte) Ack {
	const usual = `{"stream":"STATUS","seq":`
	if len(data) > len(usual) && string(data[:len(usual)]) == usual {
		if seq, err := strconv.ParseUint(string(data[len(usual):len(data)-1]), 10, 64); err == nil {
			return Ack{Seq: seq}
		}
	}
	var a Ack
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

// AppendField adds a member, given as JSON, to a reply. Like append, it may modify the reply.
func AppendField(ack []byte, member string) []byte {
	ack = append(bytes.TrimSuffix(ack, []byte("}")), ',')
	return append(append(ack, member...), '}')
}
