package catalog

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// trackFailure follows each change of an entry, so that counting failures visits no other runs.
func (x *Catalog) trackFailure(e *Entry) {
	setMember(x.failed, e, !e.Deleted && (e.State == status.RunFailed || e.State == status.RunTimedOut))
}

// FailedSince counts the listed runs that failed or timed out since a time, and have not restarted.
func (x *Catalog) FailedSince(since time.Time) (n int) {
	nanos := since.UnixNano()
	for e := range x.failed {
		if e.ended >= nanos && !e.Evicted {
			n++
		}
		x.opts.Yield()
	}
	return n
}
