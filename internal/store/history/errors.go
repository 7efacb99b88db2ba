package history

import (
	"errors"

	"github.com/statuswire/statuswire/internal/store/directget"
)

var (
	// ErrUnavailable: nobody answers for the stream, it has no leader or does
	// not exist yet. Trying again later can help.
	ErrUnavailable = errors.New("the status stream is not responding: try again")
	// ErrTooManySubjects: more than 1024 subjects match. Ask for one
	// conversation at a time.
	ErrTooManySubjects = errors.New("more than 1024 subjects match: request fewer")
	// ErrNotRead: the server found a message and could not load it, for
	// instance because retention dropped it at that moment. Try again.
	ErrReadFailed = errors.New("a stored status could not be read: try again")
	// ErrAheadOfStream: the place is above the stream's last sequence, or, then it
	// is ErrOtherEpoch too, of another epoch. The stream was made anew, or the place
	// never was true: begin from nothing.
	ErrAheadOfStream = errors.New("the position is beyond the stream's last sequence: start again without a position")
	// ErrOtherEpoch is an ErrAheadOfStream: the stream was made anew, whatever the
	// sequences say.
	ErrEpochMismatch error = epochMismatchError{}
	// ErrBadAnswer: the answer is not what ADR-31 describes.
	ErrInvalidReply = directget.ErrBadReply
)

// otherEpoch is ErrOtherEpoch.
type epochMismatchError struct{}

func (epochMismatchError) Error() string {
	return "the position belongs to another stream epoch: start again without a position"
}

func (epochMismatchError) Is(target error) bool { return target == ErrAheadOfStream }

// RefusedError is the server's own refusal of a direct get, for example 408 Bad
// Request.
type RejectedError = directget.StatusError
