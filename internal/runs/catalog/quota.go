package catalog

import (
	"time"

	"github.com/statuswire/statuswire/status"
)

// All conversations share Options.StorageBytes. When it runs low, the conversations that use
// the most are the first to have writes rejected and ended runs evicted.

// Thresholds, as percentages of the limit.
const (
	rejectAbovePercent = 80
	evictAbovePercent  = 90
	evictTargetPercent = 89
	// Above evictionLagPercent, eviction is not keeping up.
	evictionLagPercent = 95
	// If eviction can free less than minEvictablePercent, the shortage is caused by open runs,
	// and small conversations keep their ended ones.
	minEvictablePercent = 20
)

const (
	// minShare is the storage that every conversation may use until the limit is reached.
	minShare = 32 << 10
	// retryWindow is how long eviction leaves the record of an ended run, so that a retried
	// request neither fails nor starts the run again.
	retryWindow = 10 * time.Minute
)

// usage is the storage used by a set of runs.
type usage struct {
	bytes  int64
	pinned int64 // the part that eviction cannot free
}

func (u *usage) add(other usage, sign int64) {
	u.bytes += sign * other.bytes
	u.pinned += sign * other.pinned
}

func (e *Entry) usage() usage {
	switch recent := !e.pastRetryWindow || e.keptForParent || e.expected != 0; {
	case e.Deleted:
		return usage{}
	case !e.State.Ended(), recent && e.textSize < RunOverhead:
		return usage{e.size, e.size}
	case recent:
		return usage{e.size, e.size - e.textSize}
	}
	return usage{e.size, 0}
}

// accountFor applies a change to an entry and adjusts the totals.
func (x *Catalog) accountFor(e *Entry, change func()) {
	before := e.usage()
	change()
	difference := e.usage()
	difference.add(before, -1)
	if difference != (usage{}) {
		x.usage.add(difference, 1)
		x.conversations[e.Conversation].add(difference, 1)
	}
}

// ResizeRecord counts a change in the size of a run's record.
func (x *Catalog) ResizeRecord(e *Entry, by int) {
	x.accountFor(e, func() { e.size += int64(by) })
}

// ResizeText counts a change in the size of a run's text.
func (x *Catalog) ResizeText(e *Entry, by int) {
	x.accountFor(e, func() {
		e.size += int64(by)
		e.textSize += int64(by)
	})
}

// DropText stops counting a run's text.
func (x *Catalog) DropText(e *Entry) { x.ResizeText(e, -int(e.textSize)) }

// Bytes returns the storage in use.
func (x *Catalog) Bytes() int64 { return x.bytes }

// Limit returns the storage limit that is in effect.
func (x *Catalog) Limit() int64 { return x.limit }

func (x *Catalog) percent(n int64) int64 { return x.limit * n / 100 }

func (x *Catalog) mean() int64 { return x.bytes / int64(max(len(x.conversations), 1)) }

// share returns the storage that one conversation may use, given the total in use: a tenth of
// the limit at 80%, and a fortieth at 90%. It shrinks faster than the free space, so that a
// series of large conversations leaves space for small ones.
func (x *Catalog) share(used int64) int64 {
	free := float64(max(x.limit-used, 0))
	return max(int64(2.5*free*free/float64(x.limit)), minShare)
}

// Admit reports whether the conversation may store the additional bytes. If not, held is the
// storage that counts against it.
func (x *Catalog) Admit(c status.ConversationID, bytes int) (held int64, ok bool) {
	used := x.bytes + int64(bytes)
	if used <= x.percent(rejectAbovePercent) {
		return 0, true
	}
	if in := x.conversations[c]; in != nil {
		held = in.pinned
		if used > x.percent(evictionLagPercent) && in.bytes >= x.mean() {
			held = in.bytes
		}
	}
	return held, used <= x.limit && held+int64(bytes) <= x.share(used)
}
