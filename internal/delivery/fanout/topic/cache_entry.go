package topic

import "github.com/statuswire/statuswire/internal/delivery/replaycache"

// remembered is the message in the form in which it is remembered: bytes that keep nothing
// else alive.
func toCacheEntry(m *Message) replaycache.Status {
	st := replaycache.Status{Subject: m.Subject, Sequence: m.Sequence, Header: m.Header, Data: m.Data}
	if !m.packed {
		st.Header, st.Data = pack(m.Header, m.Data)
	}
	return st
}

// recalled is what was remembered, for one receiver.
func fromCacheEntry(st replaycache.Status, epoch string) *Message {
	return &Message{Subject: st.Subject, Header: st.Header, Data: st.Data, Epoch: epoch, Sequence: st.Sequence, Low: isLow(st.Header), Replayed: true}
}
