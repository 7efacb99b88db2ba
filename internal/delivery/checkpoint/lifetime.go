package checkpoint

import (
	"maps"
	"slices"
	"time"
)

// A checkpoint outlasts a laptop's sleep. In that time its node may be replaced.

const (
	// lifetime is how long a checkpoint or a Phoenix socket is retained after its connection has closed.
	lifetime = 24 * time.Hour
	// ReturnWindow is the time after which most clients that have lost their connection are back.
	ReturnWindow = 2 * time.Minute
)

// latestExpiry returns when the last checkpoint of the key's closed and remote connections expires. It
// returns zero if there is none.
func (e *entry) latestExpiry() time.Time {
	latest := latestExpiry(e.closedCheckpoints)
	for _, other := range e.remote {
		if t := latestExpiry(other.checkpoints); t.After(latest) {
			latest = t
		}
	}
	return latest
}

func latestExpiry(checkpoints map[string]timedCheckpoint) (latest time.Time) {
	for _, cp := range checkpoints {
		if cp.expiresAt.After(latest) {
			latest = cp.expiresAt
		}
	}
	return latest
}

// countStored returns the number of keys that rewriteStored would write.
func (s *Store) countStored() (keys int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.stored {
			keys++
		}
	}
	for _, e := range s.sockets.byKey {
		if e.stored {
			keys++
		}
	}
	return keys
}

// rewriteStored makes the keys due that are otherwise written only when they change.
func (s *Store) rewriteStored() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e.dirty = e.dirty || e.stored
	}
	for _, e := range s.sockets.byKey {
		e.dirty = e.dirty || e.stored
	}
}

// adoptOrphansLocked makes this node write the checkpoints that their own node no longer
// maintains. Otherwise nobody would delete them when their client moves on, and that node's records
// could not be purged. Several nodes may adopt them; the connection ids show that the copies are one.
func (s *Store) adoptOrphansLocked(e *entry, now time.Time) {
	for node, other := range e.remote {
		isOrphan := now.Sub(other.reportedAt) > s.silenceLimit() && s.isSilentLocked(node, now)
		if !isOrphan || !latestExpiry(other.checkpoints).After(now) {
			continue
		}
		for _, id := range other.ids {
			if !slices.Contains(e.closedIDs, id) {
				e.closedIDs = append(e.closedIDs, id)
				e.closedCount++
			}
		}
		e.predecessors = latestIDs(slices.Concat(e.predecessors, other.predecessors))
		limitExpiry(other.checkpoints, now.Add(lifetime)) // as if an open connection had closed now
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

func limitExpiry(checkpoints map[string]timedCheckpoint, latest time.Time) {
	for subject, cp := range checkpoints {
		if cp.expiresAt.After(latest) {
			cp.expiresAt = latest
			checkpoints[subject] = cp
		}
	}
}
