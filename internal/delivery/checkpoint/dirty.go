package checkpoint

import (
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// dueKeys returns the keys that have changed since they were last written.
func (s *Store) dueKeys() []Key {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireLocked(now)
	keys := s.dueSocketsLocked(now)
	for key, e := range s.entries {
		s.adoptOrphansLocked(e, now)
		for _, h := range e.holders {
			h.markUnclaimedLocked(now)
			h.probeTakenOverLocked(now)
		}
		if e.dirty {
			keys = append(keys, key)
		}
	}
	return slices.AppendSeq(keys, maps.Keys(s.evicted))
}

// settleTime is longer than the nodes take to notice a silent one, and to write what they adopt from it.
func (s *Store) settleTime() time.Duration {
	return s.silenceLimit() + s.opts.MaintainEvery/4
}

// markUrgentLocked schedules a prompt write for a key that has a new subscription. If the
// process were killed before that write, the subscription would resume from the current
// position and miss the statuses in between.
func (s *Store) markUrgentLocked(e *entry) {
	s.urgent[e.key] = struct{}{}
	pause.Wake(s.urgentSignal)
}

// urgentKeys returns the keys with a subscription whose checkpoint has never been written.
func (s *Store) urgentKeys() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.urgent))
}

// takeRecords returns the records to write for the keys and marks the keys as clean.
func (s *Store) takeRecords(keys []Key) []record {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []record
	for _, key := range keys {
		if e := s.sockets.byKey[key]; e != nil {
			e.dirty = false
			e.writtenAt = now
			e.stored = !e.isDeleted()
			delete(s.urgent, key)
			all = append(all, e.record())
		}
		if _, ok := s.evicted[key]; ok {
			all = append(all, s.recordLocked(&entry{key: key}, now))
		}
		e := s.entries[key]
		if e == nil {
			continue
		}
		r := s.recordLocked(e, now)
		e.dirty = false
		delete(s.urgent, key)
		if len(r.checkpoints) == 0 && !e.stored {
			continue
		}
		e.stored = true // also if the write fails, or the entry is evicted meanwhile
		all = append(all, r)
	}
	return all
}

// recordLocked merges the checkpoints of all the key's connections into one record.
func (e *entry) recordLocked(now time.Time) record {
	r := record{key: e.key, connections: e.closedCount, ids: slices.Clone(e.closedIDs), predecessors: slices.Clone(e.predecessors), checkpoints: map[string]timedCheckpoint{}}
	add := func(subject string, cp timedCheckpoint) {
		if existing, ok := r.checkpoints[subject]; ok {
			cp.Lower(existing.Checkpoint)
			cp.Subscriptions = max(cp.Subscriptions, existing.Subscriptions)
			if cp.expiresAt.IsZero() || existing.expiresAt.IsZero() {
				cp.expiresAt = time.Time{}
			} else if existing.expiresAt.After(cp.expiresAt) {
				cp.expiresAt = existing.expiresAt
			}
		}
		r.checkpoints[subject] = cp
	}
	for subject, cp := range e.closedCheckpoints {
		if cp.expiresAt.After(now) {
			add(subject, cp)
		}
	}
	for _, h := range e.holders {
		if h.superseded.Load() {
			continue
		}
		r.connections++
		r.ids = append(r.ids, h.id)
		r.predecessors = append(r.predecessors, h.predecessors...)
		for subject, cp := range h.checkpointsLocked(now) {
			if _, open := h.active[subject]; open {
				cp.expiresAt = time.Time{}
			}
			add(subject, cp)
		}
	}
	return r
}

// confirmWritten notes that the stream has stored the records, and drops entries that are now
// empty.
func (s *Store) confirmWritten(records []record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if len(r.checkpoints) == 0 {
			delete(s.evicted, r.key)
		}
		e := s.entries[r.key]
		if e == nil {
			continue
		}
		e.stored = len(r.checkpoints) > 0
		isEmpty := len(e.holders) == 0 && len(e.closedCheckpoints) == 0 && len(e.remote) == 0
		if !e.dirty && !e.stored && isEmpty {
			s.dropLocked(e)
		}
	}
}

// markWriteFailed marks the records' keys as dirty again, because the stream may not have
// stored them.
func (s *Store) markWriteFailed(records []record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if e := s.sockets.byKey[r.key]; e != nil {
			e.dirty = true
		}
		if e := s.entries[r.key]; e != nil {
			e.dirty = true
		}
	}
}

// restore loads the records of this node's previous process. It must be called before any
// connection is opened. Connections that were open in that process are treated as closed.
func (s *Store) restore(records []record) {
	now := time.Now()
	type expiringRecord struct {
		record
		expiresAt time.Time
		wasOpen   bool
	}
	var all []expiringRecord
	for _, r := range records {
		if r.socket != nil {
			s.restoreSocket(r)
			continue
		}
		expiring := expiringRecord{record: r}
		for subject, cp := range r.checkpoints {
			expiring.wasOpen = expiring.wasOpen || cp.expiresAt.IsZero()
			if latest := now.Add(lifetime); cp.expiresAt.IsZero() || cp.expiresAt.After(latest) {
				cp.expiresAt = latest
			}
			if !cp.expiresAt.After(now) {
				delete(r.checkpoints, subject)
				continue
			}
			r.checkpoints[subject] = cp
			if cp.expiresAt.After(expiring.expiresAt) {
				expiring.expiresAt = cp.expiresAt
			}
		}
		if len(r.checkpoints) > 0 {
			all = append(all, expiring)
		}
	}
	slices.SortStableFunc(all, func(a, b expiringRecord) int { return a.expiresAt.Compare(b.expiresAt) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range all {
		e := s.entries[r.key]
		if e == nil {
			e = s.addLocked(r.key)
		}
		e.stored = true
		if slices.ContainsFunc(r.ids, e.hasSuccessor) {
			e.dirty = true
			continue // the client has already reconnected to another node
		}
		if r.wasOpen {
			e.dirty = true // stores the expiry, or each restart would extend it
		}
		e.closedCount = r.connections
		e.closedIDs = r.ids
		e.predecessors = r.predecessors
		s.mergeLocked(e.closedCheckpoints, r.checkpoints)
		s.addDisconnectedLocked(e, r.expiresAt)
	}
	s.evictToFitLocked()
}
