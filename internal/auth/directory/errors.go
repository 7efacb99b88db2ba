package directory

import "errors"

// Sentinel errors. Implementations wrap them and add the conversation id.
var (
	// ErrNotFound means that the conversation does not exist or its entry is unreadable.
	ErrNotFound = errors.New("conversation not found")
	// ErrExists means that the id is already in use.
	ErrExists = errors.New("conversation exists already")
	// ErrInvalid means that the conversation fails Validate, or would after the change.
	ErrInvalid = errors.New("conversation is invalid")
	// ErrOwner is returned for an attempt to remove a conversation's owner.
	ErrOwner = errors.New("the owner cannot be removed from the conversation")
	// ErrCorrupt means that the entry exists but is unreadable. Only writes return it; lookups
	// return ErrNotFound. Deleting the conversation clears the error.
	ErrCorrupt = errors.New("the stored conversation cannot be read: delete it and create it again")
	// ErrConflict means that a write failed because of repeated concurrent changes. Nothing was
	// written.
	ErrConflict = errors.New("the conversation is being changed concurrently: try again")
	// ErrExternal means that conversations are managed in an external directory that does not
	// support the operation.
	ErrExternal = errors.New("conversations are managed in an external directory")
	// ErrNeedsToken means that only a user's token gives access, and the caller has none.
	ErrNeedsToken = errors.New("only the user's token gives access to a conversation (directory { kind: token })")
	// ErrUnavailable means that the directory is temporarily unavailable. A write that returns
	// it may or may not have been applied.
	ErrUnavailable = errors.New("the directory is not available: try again")
)
