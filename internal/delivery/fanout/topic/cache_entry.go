package topic

import "github.com/statuswire/statuswire/internal/delivery/replaycache"

// toCacheEntry converts a message to a cache entry that retains no memory other than its own
// bytes.
func toCacheEntry(m *Message) replaycache.Status {
	st := replaycache.Status{Subject: m.Subject, Sequence: m.Sequence, Header: m.Header, Data: m.Data}
	if !m.packed {
		st.Header, st.Data = pack(m.Header, m.Data)
	}
	return st
}

// fromCacheEntry converts a cache entry to a message for one receiver.
func fromCacheEntry(st replaycache.Status, epoch string) *Message {
	return &Message{Subject: st.Subject, Header: st.Header, Data: st.Data, Epoch: epoch, Sequence: st.Sequence, Low: isLow(st.Header), Replayed: true}
}
