package checkpoint

import (
	"maps"
	"slices"
	"time"
)

// A long-lived checkpoint outlasts a laptop's sleep. In that time its node may be replaced, and
// outdated copies do not expire, so both need the handling in this file.

// longKeep is how long a long-lived checkpoint is retained after its connection has closed.
const longKeep = 24 * time.Hour

// OpenLongLived is like Open, but the connection's checkpoints are retained for 24 hours. They are
// evicted before all others, so the client needs another way to catch up.
func (s *Store) OpenLongLived(key Key) *Holder { return s.open(key, true) }

// keep returns how long a checkpoint is retained after its connection has closed.
func (s *Store) keep(longLived bool) time.Duration {
	if longLived {
		return max(longKeep, s.opts.Keep)
	}
	return s.opts.Keep
}

// longLivedExpiry returns when the last long-lived checkpoint of the key's closed and remote
// connections expires. It returns zero if there is none.
func (e *entry) longLivedExpiry() time.Time {
	latest := latestLongLivedExpiry(e.closedCheckpoints)
	for _, other := range e.remote {
		if t := latestLongLivedExpiry(other.checkpoints); t.After(latest) {
			latest = t
		}
	}
	return latest
}

func latestLongLivedExpiry(checkpoints map[string]timedCheckpoint) (latest time.Time) {
	for _, cp := range checkpoints {
		if cp.longLived && cp.expiresAt.After(latest) {
			latest = cp.expiresAt
		}
	}
	return latest
}

// isLongLived reports whether the record has checkpoints, and only long-lived ones.
func (r record) isLongLived() bool {
	for _, cp := range r.checkpoints {
		if !cp.longLived {
			return false
		}
	}
	return len(r.checkpoints) > 0
}

// countLongLived returns the number of keys that rewriteLongLived would write.
func (s *Store) countLongLived() (keys int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.storedLongLived {
			keys++
		}
	}
	return keys
}

// rewriteLongLived makes the keys due that are otherwise written only when they change.
func (s *Store) rewriteLongLived() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e.dirty = e.dirty || e.storedLongLived
	}
}

// adoptOrphansLocked makes this node write the long-lived checkpoints that their own node no longer
// maintains. Otherwise nobody would delete them when their client moves on, and that node's records
// could not be purged. Several nodes may adopt them; the connection ids show that the copies are one.
func (s *Store) adoptOrphansLocked(e *entry, now time.Time) {
	for node, other := range e.remote {
		isOrphan := now.Sub(other.reportedAt) > s.remoteOpenTTL() && s.isSilentLocked(node, now)
		if !isOrphan || !latestLongLivedExpiry(other.checkpoints).After(now) {
			continue
		}
		for _, id := range other.ids {
			if !slices.Contains(e.closedIDs, id) {
				e.closedIDs = append(e.closedIDs, id)
				e.closedCount++
			}
		}
		e.predecessors = latestIDs(slices.Concat(e.predecessors, other.predecessors))
		s.limitExpiry(other.checkpoints, now)
		both := []lineage{{checkpoints: maps.Clone(e.closedCheckpoints)}, {checkpoints: maps.Clone(other.checkpoints)}}
		dropOutdated(both)
		s.clearLocked(e.closedCheckpoints)
		for _, l := range both {
			s.mergeLocked(e.closedCheckpoints, l.checkpoints)
		}
		s.deleteRemoteLocked(e, node)
		s.retainOrDropLocked(e, now)
		e.dirty = true
	}
}

// limitExpiry makes the checkpoints of an open connection expire as if it had closed now.
func (s *Store) limitExpiry(checkpoints map[string]timedCheckpoint, now time.Time) {
	for subject, cp := range checkpoints {
		if latest := now.Add(s.keep(cp.longLived)); cp.expiresAt.After(latest) {
			cp.expiresAt = latest
			checkpoints[subject] = cp
		}
	}
}

// supersedeClosedLocked lets a long-lived connection take over the key's closed connections, once
// it has been subscribed for Options.Keep. Open leaves them in place if they may be other tabs, or has
// not learned of them yet. Their lower positions would be replayed at every reconnect for a day.
func (s *Store) supersedeClosedLocked(e *entry, now time.Time) {
	if len(e.holders) != 1 {
		return
	}
	h := e.holders[0]
	isEstablished := len(h.active) > 0 && now.Sub(h.lastSubscribedAt) >= s.opts.Keep
	if !h.longLived || h.settled || h.superseded.Load() || !isEstablished {
		return
	}
	h.settled = true
	if e.closedCount == 0 && len(e.remote) == 0 {
		return
	}
	ids := slices.Clone(e.closedIDs)
	for node, other := range e.remote {
		ids = append(ids, other.ids...)
		s.deleteRemoteLocked(e, node)
	}
	s.clearClosedLocked(e)
	h.predecessors = latestIDs(append(ids, h.predecessors...))
	e.dirty = true
}
