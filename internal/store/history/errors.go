package history

import (
	"errors"

	"github.com/statuswire/statuswire/internal/store/directget"
)

var (
	// ErrUnavailable means that the stream has no leader or does not exist yet. A later retry
	// may succeed.
	ErrUnavailable = errors.New("the status stream is not responding: try again")
	// ErrTooManySubjects means that more than 1024 subjects match. Request one conversation at
	// a time.
	ErrTooManySubjects = errors.New("more than 1024 subjects match: request fewer")
	// ErrReadFailed means that the server found a message but could not load it, for example
	// because retention dropped it at that moment. The read can be retried.
	ErrReadFailed = errors.New("a stored status could not be read: try again")
	// ErrAheadOfStream means that the position is beyond the stream's last sequence, or beyond
	// what the stream has kept of its epoch. The caller must start again without one.
	ErrAheadOfStream = errors.New("the position is beyond the stream's last sequence: start again without a position")
	// ErrEpochMismatch means that the list of starts rejects the position. It
	// also matches ErrAheadOfStream.
	ErrEpochMismatch error = epochMismatchError{}
	// errEpochRenewed means that a read must be repeated, because another start has begun.
	errEpochRenewed = errors.New("the epoch has changed")
	// ErrInvalidReply means that a reply does not conform to ADR-31.
	ErrInvalidReply = directget.ErrBadReply
)

// epochMismatchError is the type of ErrEpochMismatch.
type epochMismatchError struct{}

func (epochMismatchError) Error() string {
	return "the position belongs to another stream epoch: start again without a position"
}

func (epochMismatchError) Is(target error) bool { return target == ErrAheadOfStream }

// RejectedError is an error status that the server returned for a direct get, such as 408 Bad
// Request.
type RejectedError = directget.StatusError
