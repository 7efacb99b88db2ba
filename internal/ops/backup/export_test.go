package backup

// GoOn is after which sequence a stream goes on.
var LastSequenceAfterRestore = lastSequenceAfterRestore

// Swap and its functions, for tests that interrupt the replacement of a stream.
type Swap = swap

var (
	BeginSwap         = beginSwap
	ResumeSwaps       = resumeSwaps
	ErrRollbackFailed = errRollbackFailed
)
