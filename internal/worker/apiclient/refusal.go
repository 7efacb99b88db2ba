package apiclient

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// replyError is the error object of a reply, with the fields that a status.Error lacks.
type replyError struct {
	status.Error
	RunStorageFull    bool    `json:"run_storage_full"`
	RetryAfterSeconds float64 `json:"retry_after"`
}

// publishReply is the reply to one status.
type publishReply struct {
	runop.PublishReply
	Error *replyError `json:"error"` // hides the embedded field
}

// errorIn is like status.ErrorOf.
func errorIn(reply []byte) *replyError {
	var r struct{ Error *replyError }
	if !bytes.HasPrefix(reply, []byte(`{"error":`)) || json.Unmarshal(reply, &r) != nil {
		return nil
	}
	return r.Error
}

// asError returns the *status.Error. It is wrapped only if the other fields say something about a run.
func (r *replyError) asError() error {
	switch {
	case r.RunStorageFull:
		return storageFullError{&r.Error}
	case r.Is(status.ErrRunHeld) && r.RetryAfterSeconds > 0:
		return heldError{&r.Error, time.Duration(r.RetryAfterSeconds * float64(time.Second))}
	}
	return &r.Error
}

type storageFullError struct{ error }

func (e storageFullError) Unwrap() error { return e.error }

// IsStorageFull reports whether full run storage has rejected a write, which was therefore not applied.
func IsStorageFull(err error) bool {
	return errors.As(err, new(storageFullError))
}

type heldError struct {
	error
	wait time.Duration
}

func (e heldError) Unwrap() error { return e.error }

// HeldFor returns how long to wait if err says that another worker holds the run, and otherwise 0.
func HeldFor(err error) time.Duration {
	if held, ok := errors.AsType[heldError](err); ok {
		return held.wait
	}
	return 0
}
