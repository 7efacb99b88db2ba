package topic

import (
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/delivery/replaycache"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// toCacheEntry converts a message to a cache entry that retains no memory other than its own
// bytes.
func toCacheEntry(m *Message) replaycache.Status {
	st := replaycache.Status{Subject: m.Subject, Sequence: m.Sequence, Header: m.Header, Data: m.Data}
	if !m.packed {
		st.Header, st.Data = m.Header.Pack(m.Data)
	}
	return st
}

// fromCacheEntry converts a cache entry to a message for one receiver.
func fromCacheEntry(st replaycache.Status, epoch string) *Message {
	return &Message{Subject: st.Subject, Header: st.Header, Data: st.Data, Epoch: epoch, Sequence: st.Sequence, Low: isLow(st.Header), Replayed: true}
}

// storedStatusOf converts a cache entry to what a read of the stream returns. ok is false if the
// entry lacks its time.
func storedStatusOf(st replaycache.Status) (stored recovery.StoredStatus, ok bool) {
	stored = recovery.StoredStatus{Subject: st.Subject, Sequence: st.Sequence, Data: st.Data}
	for name, value := range natsproto.Header(st.Header).All() {
		switch string(name) {
		case headerTime:
			ok = stored.Time.UnmarshalText(value) == nil
		case headerSequence, headerLastSequence:
		default:
			stored.Header = natsproto.AppendField(stored.Header, name, value)
		}
	}
	return stored, ok
}
