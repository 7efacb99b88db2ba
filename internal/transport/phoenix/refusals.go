package phoenix

import "time"

const (
	// uncachedRefusals is how many joins of a topic are refused before the cached refusal is
	// used.
	uncachedRefusals = 3

	minRefusalTTL = time.Second
	maxRefusalTTL = time.Minute
)

// refusalCache caches unauthorized joins by topic. Phoenix clients retry them forever, and each
// decision costs a directory lookup, an audit event and one of the user's grant changes, which
// other joins need. A refusal is cached for half the time since the first one, or until the
// directory changes. The zero value is empty.
type refusalCache map[string]cachedRefusal

type cachedRefusal struct {
	failure      *failure
	count        int
	since, until time.Time
	version      uint64 // directory version before the decision
}

// lookup returns the cached refusal, or nil if the join must be authorized again.
func (all refusalCache) lookup(topic string, now time.Time, version uint64) *failure {
	if r := all[topic]; r.count >= uncachedRefusals && now.Before(r.until) && r.version == version {
		return r.failure
	}
	return nil
}

// record stores the result of a join. f is nil for success.
func (all *refusalCache) record(topic string, now time.Time, version uint64, f *failure) {
	if f == nil {
		delete(*all, topic)
		return
	}
	r, known := (*all)[topic]
	wouldOverflow := !known && len(*all) >= maxChannels
	if f.Reason != reasonUnauthorized || wouldOverflow {
		return
	}
	if *all == nil {
		*all = refusalCache{}
	}
	if !known {
		r.since = now
	}
	ttl := min(max(now.Sub(r.since)/2, minRefusalTTL), maxRefusalTTL)
	(*all)[topic] = cachedRefusal{failure: f, count: r.count + 1, since: r.since, until: now.Add(ttl), version: version}
}
