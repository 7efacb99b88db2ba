package state

import (
	"encoding/json"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// Every "error" in a record and in an event is the one for users. An internal error is stored in
// fields of its own, which a release that does not know them drops. Only withInternalErrors
// puts it in the place of "error".

// withInternalErrors returns a view of the record for a service or an operator.
func (r Record) withInternalErrors(v status.Run) status.Run {
	v.Error, v.UserError = wholeAndShown(r.Error, r.InternalError)
	v.FailedAttempts = slices.Clone(r.FailedAttempts)
	for i := range v.FailedAttempts {
		failure := &v.FailedAttempts[i]
		failure.Error, failure.UserError = wholeAndShown(failure.Error, r.FailedInternalErrors[i])
	}
	return v
}

// wholeAndShown returns the fields "error" and "user_error" for a service.
func wholeAndShown(forUsers, internal json.RawMessage) (whole, shown json.RawMessage) {
	if internal == nil {
		return forUsers, nil
	}
	return internal, forUsers
}

// keepingErrorInternal corrects a request that sends back the error which its service has read from
// the run, as one does that fails a job which the queue has given up.
func (r Record) keepingErrorInternal(req status.RunRequest) status.RunRequest {
	if r.InternalError != nil && req.InternalError == nil && sameJSON(req.Error, r.InternalError) {
		req.Error = r.Error
		req.InternalError = r.InternalError
	}
	return req
}

// withErrorOf returns the record with both errors of the request.
func (r Record) withErrorOf(req status.RunRequest) Record {
	r.Error = req.Error
	r.InternalError = req.InternalError
	return r
}

func (r Record) withoutError() Record { return r.withErrorOf(status.RunRequest{}) }

// hasErrorOf reports whether the request repeats the record's error. Either may lack the internal
// error, if a node of release 0.9 has handled it.
func (r Record) hasErrorOf(req status.RunRequest) bool {
	isComparable := req.InternalError != nil && r.InternalError != nil
	return sameJSON(req.Error, r.Error) && (!isComparable || sameJSON(req.InternalError, r.InternalError))
}
