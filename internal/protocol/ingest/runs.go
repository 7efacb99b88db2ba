package ingest

import "github.com/statuswire/statuswire/status"

// RunBatch passes valid statuses to their runs. It is not safe for concurrent use.
type RunBatch interface {
	// Submit may wait while storage is far behind the run. It keeps no reference to the status.
	Submit(*Status) Verdict
	// Flush sends what Submit has taken. The batch can then be used again.
	Flush()
}

// Order says whether the statuses of a RunBatch depend on each other.
type Order int

const (
	// InOrder statuses are stored in the order of their submission, also across batches.
	InOrder Order = iota
	// AnyOrder statuses may share one message to another node.
	AnyOrder
)

// Verdict is what the runs decide about a valid status.
type Verdict struct {
	isTaken bool
	refusal *status.Error
}

var (
	// Ordinary means that the status belongs to no run, so the caller stores it.
	Ordinary = Verdict{}
	// Taken means that the runs store the status, and reply to its publisher.
	Taken = Verdict{isTaken: true}
)

// Rejected means that the status is not stored. The caller tells its publisher.
func Rejected(refusal *status.Error) Verdict { return Verdict{refusal: refusal} }

// Refusal returns the error of a rejected status, or nil.
func (v Verdict) Refusal() *status.Error { return v.refusal }
