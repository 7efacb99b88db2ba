package backup

// LastSequenceAfterRestore exports lastSequenceAfterRestore for tests.
var LastSequenceAfterRestore = lastSequenceAfterRestore

// Swap and its functions, for tests that interrupt the replacement of a stream.
type Swap = swap

var (
	BeginSwap         = beginSwap
	ResumeSwaps       = resumeSwaps
	ErrRollbackFailed = errRollbackFailed
)
