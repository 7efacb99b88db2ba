package presence

// replica holds the members of one node. It is a state-based CRDT: within an incarnation, its
// state depends only on the set of messages applied, not on their order or on duplicates. For
// each key, the message with the highest number wins; a snapshot covers every key in its
// buckets. A newer incarnation replaces all state of an older one. A heartbeat counts as a
// snapshot if its checksum matches, and is ignored otherwise.
type replica struct {
	incarnation uint64
	ended       bool // the node has sent a bye
	ready       bool // the node has reported that it may announce
	// base is the number of the newest snapshot of each bucket.
	base [numBuckets]uint64
	// entries holds the values from the last snapshot and from newer diffs. Entries with no
	// connections are kept as tombstones, so that an older message cannot bring a key back.
	entries [numBuckets]map[key]versionedValue
	count   int // number of entries
	// tombstones holds the keys of the entries with no connections.
	tombstones map[key]struct{}
	checksum   uint64 // the sum of checksumOf over the entries
}

type versionedValue struct {
	value
	seq uint64
}

// change describes an update of a key's value on one node.
type change struct {
	key
	old, new value
}

// get returns the key's value, or the zero value if there is none.
func (r *replica) get(k key) value { return r.entries[k.bucket()][k].value }

// apply merges a message from the replica's node, and calls changed for each key whose value
// changes. It keeps at most limit entries and returns the number dropped. The result depends
// only on the replica and the message.
func (r *replica) apply(m message, limit int, changed func(change)) (dropped int) {
	switch {
	case m.Incarnation < r.incarnation:
		return 0
	case m.Incarnation > r.incarnation:
		r.clear(changed)
		r.incarnation = m.Incarnation
	}
	r.ready = r.ready || m.Ready
	switch m.verb {
	case verbBye:
		r.ended = true
	case verbDiff:
		for _, e := range m.Entries {
			dropped += r.put(e.key(), versionedValue{e.value(), m.Seq}, limit, changed)
		}
	case verbSnapshot:
		dropped = r.applySnapshot(m, limit, changed)
	}
	if m.isChecksumHeartbeat() && m.checksum == r.checksum {
		r.confirm(m.Seq)
	}
	return dropped
}

// confirm has the effect of a snapshot with the number seq and the replica's own entries.
func (r *replica) confirm(seq uint64) {
	for b := range r.base {
		r.base[b] = max(r.base[b], seq)
	}
	for k := range r.tombstones {
		if b := k.bucket(); r.entries[b][k].seq <= seq {
			r.remove(b, k)
		}
	}
}

// store sets the entry of a key in bucket b.
func (r *replica) store(b int, k key, n versionedValue) {
	old, known := r.entries[b][k]
	if !known {
		r.count++
	}
	if r.entries[b] == nil {
		r.entries[b] = map[key]versionedValue{}
	}
	r.entries[b][k] = n
	if old.value != n.value {
		r.checksum += checksumOf(k, n.value) - checksumOf(k, old.value)
	}
	if n.connections > 0 {
		delete(r.tombstones, k)
		return
	}
	if r.tombstones == nil {
		r.tombstones = map[key]struct{}{}
	}
	r.tombstones[k] = struct{}{}
}

// remove deletes the existing entry of a key in bucket b.
func (r *replica) remove(b int, k key) {
	r.checksum -= checksumOf(k, r.entries[b][k].value)
	r.count--
	delete(r.entries[b], k)
	delete(r.tombstones, k)
}

// put applies one entry of a diff.
func (r *replica) put(k key, n versionedValue, limit int, changed func(change)) (dropped int) {
	if n.seq <= r.base[k.bucket()] {
		return 0
	}
	if n.connections == 0 {
		n.since = 0
	}
	return r.putIfNewer(k, n, limit, changed)
}

// putIfNewer stores a value unless the existing one has the same or a higher number.
func (r *replica) putIfNewer(k key, n versionedValue, limit int, changed func(change)) (dropped int) {
	b := k.bucket()
	old, known := r.entries[b][k]
	if known && n.seq <= old.seq {
		return 0
	}
	if !known && r.count >= limit {
		return 1
	}
	r.store(b, k, n)
	if old.value != n.value {
		changed(change{k, old.value, n.value})
	}
	return 0
}

// set updates this node's own replica. Its updates cannot be reordered, so it keeps no
// tombstones.
func (r *replica) set(k key, v value, changed func(change)) {
	b := k.bucket()
	old := r.entries[b][k]
	if old.value == v {
		return
	}
	if v.connections == 0 {
		r.remove(b, k)
	} else {
		r.store(b, k, versionedValue{value: v})
	}
	changed(change{k, old.value, v})
}

// applySnapshot replaces the entries in the snapshot's buckets, except where a newer snapshot
// or diff has been applied.
func (r *replica) applySnapshot(m message, limit int, changed func(change)) (dropped int) {
	fresh := map[key]value{}
	for _, e := range m.Entries {
		if m.Seq > r.base[e.key().bucket()] {
			fresh[e.key()] = e.value()
		}
	}
	for b := m.From; b < m.To; b++ {
		if m.Seq <= r.base[b] {
			continue
		}
		r.base[b] = m.Seq
		for k, old := range r.entries[b] {
			if _, inSnapshot := fresh[k]; !inSnapshot && old.seq <= m.Seq {
				r.remove(b, k)
				if old.value != (value{}) {
					changed(change{k, old.value, value{}})
				}
			}
		}
	}
	for k, v := range fresh {
		dropped += r.putIfNewer(k, versionedValue{v, m.Seq}, limit, changed)
	}
	return dropped
}

// clear removes every entry.
func (r *replica) clear(changed func(change)) {
	for _, bucket := range r.entries {
		for k, old := range bucket {
			if old.value != (value{}) {
				changed(change{k, old.value, value{}})
			}
		}
	}
	*r = replica{incarnation: r.incarnation}
}

// snapshot splits this node's own replica into one or more messages of about maxBytes each.
func (r *replica) snapshot(maxBytes int) []message {
	var parts []message
	part := message{verb: verbSnapshot}
	size := 0
	for b, bucket := range r.entries {
		if size > maxBytes {
			part.To = b
			parts = append(parts, part)
			part = message{verb: verbSnapshot, From: b}
			size = 0
		}
		for k, n := range bucket {
			if n.connections > 0 {
				e := newEntry(k, n.value)
				part.Entries = append(part.Entries, e)
				size += e.size()
			}
		}
	}
	part.To = numBuckets
	return append(parts, part)
}
