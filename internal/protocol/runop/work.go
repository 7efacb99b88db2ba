package runop

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// ContinuesWork reports whether a service's request belongs to a job or a run that may already exist, so that a
// deletion must stop it. The other requests read, or begin something new.
func ContinuesWork(r status.RunRequest) bool {
	switch r.Op {
	case Start:
		return r.Job || r.Attempt != 0 || r.IfExists
	case Get:
		return r.Wait != ""
	}
	op, ok := Find(r.Op)
	return ok && op.Role == "service"
}

// IsReadOfWork reports whether a request is a worker's own get, which has status.HeaderAge.
func IsReadOfWork(r status.RunRequest, began time.Time) bool { return r.Op == Get && !began.IsZero() }

// IsWork is ContinuesWork, or true for any start.
func IsWork(r status.RunRequest) bool { return r.Op == Start || ContinuesWork(r) }

// DeletedError tells a worker that its run was deleted.
func DeletedError(id string) *status.Error {
	return status.ErrRunDeleted.Withf("run %s was deleted: stop the work; to use the id again, queue the run first", status.Quote(id))
}
