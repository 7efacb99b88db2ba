package runop

import "github.com/statuswire/statuswire/status"

// MaxBatchLength is the most statuses that a publisher may send in one batch.
const MaxBatchLength = 256

// PublishReply is JetStream's reply to a publish, or a rejection by the intake.
type PublishReply struct {
	Error     *status.Error `json:"error"`
	Stream    string        `json:"stream"`
	Sequence  uint64        `json:"seq"`
	Duplicate bool          `json:"duplicate"`
	Joined    *bool         `json:"joined"`

	CancelRequested bool `json:"cancel_requested"`
	FlushMillis     int  `json:"flush_ms"`
}

// Unjoined reports whether the status is a delta whose run does not exist.
func (r PublishReply) Unjoined() bool { return r.Joined != nil && !*r.Joined }
