package topic

import (
	"cmp"
	"maps"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Headers that the STATUS stream adds to a republished status (ADR-28).
const (
	headerSequence     = "Nats-Sequence"
	headerLastSequence = "Nats-Last-Sequence"
	headerTime         = "Nats-Time-Stamp"
	headerStream       = "Nats-Stream"
	headerSubject      = "Nats-Subject"
)

// Message is a message being delivered to the receivers of a topic. It must not be modified
// after delivery has begun.
type Message struct {
	Subject  string
	Header   natsproto.Header
	Data     []byte
	Epoch    string // epoch of Sequence; empty if unknown
	Sequence uint64 // 0 for messages that are not stored, such as presence
	Low      bool   // low priority: dropped first for a slow client
	// Replayed is true if the message was replayed for one subscription after SubscribeAfter.
	// It is false for a message that fills a gap for the whole topic.
	Replayed bool
	// Private is true if the topic has one receiver, so that Encoded would save nothing.
	Private bool
	Kind    Kind

	packed         bool   // Header and Data share one allocation of exactly their size
	isPrevAssumed  bool   // prev is only the highest sequence that may be missing
	prev           uint64 // Nats-Last-Sequence
	subjectState   *recovery.SubjectState
	tracker        *recovery.Tracker   // the topic's tracker, for a message delivered to all members
	basePosition   *streampos.Position // otherwise, the start position of its single receiver
	earlierInBatch []*Message          // set while the batch is being delivered
	encoded        []encodedFrame
	encodedBuf     [1]encodedFrame     // initial storage for encoded, which rarely needs more
	filtered       *filteredCopy       // created for the first receiver with a filter
	text           *textForms          // created for the first receiver with text=live
	fixedPosition  *streampos.Position // if set, the result of Place
	declined       int                 // number of receivers that called Decline
}

// encodedFrame is the cached encoding of a message for one sid and variant.
type encodedFrame struct {
	sid     string
	variant uint8
	frame   []byte
}

// maxEncoded limits the encodings cached per message. Most subscriptions to a subject use one
// of a few sids, so a short list serves nearly all of them.
const maxEncoded = 16

// Encoder appends the encoding of a message for the given sid and variant. A variant is a
// format option, such as "without headers".
type Encoder func(dst []byte, m *Message, sid string, variant uint8) []byte

// Encoded returns the result of encode, which is cached for all receivers with the same sid and
// variant. The bytes may be retained but not modified. It may only be called within
// Receiver.Deliver.
func (m *Message) Encoded(sid string, variant uint8, encode Encoder) []byte {
	if m.encoded == nil {
		m.encoded = m.encodedBuf[:0]
	}
	return encodeOnce(&m.encoded, sid, variant, func() []byte { return encode(nil, m, sid, variant) })
}

// Decline reports that the receiver did not use m, so that it is not counted as a delivery. A
// receiver may call it at most once, and only within Receiver.Deliver or
// BatchReceiver.DeliverBatch.
func (m *Message) Decline() { m.declined++ }

func encodeOnce(cache *[]encodedFrame, sid string, variant uint8, encode func() []byte) []byte {
	for i := range *cache {
		if e := &(*cache)[i]; e.variant == variant && e.sid == sid {
			return e.frame
		}
	}
	frame := encode()
	if len(*cache) < maxEncoded || sid == "" { // clients cannot create more encodings without a sid
		*cache = append(*cache, encodedFrame{sid: sid, variant: variant, frame: frame})
	}
	return frame
}

// MessageFactory creates the messages that arrive from upstream. It allocates their structs in
// blocks, so code that retains a message for long should keep a copy. The zero value is ready
// to use. It is not safe for concurrent use.
type MessageFactory struct{ spare []Message }

const messageAllocBatch = 16

// New copies a message, without the headers that repeat the stream's name and the subject.
func (f *MessageFactory) New(subject string, header natsproto.Header, data []byte) *Message {
	if len(f.spare) == 0 {
		f.spare = make([]Message, messageAllocBatch)
	}
	m := &f.spare[0]
	f.spare = f.spare[1:]
	var buf [384]byte
	kept := natsproto.Header(buf[:0])
	prioritized := false
	for name, value := range header.All() {
		switch string(name) {
		case headerStream, headerSubject:
			continue
		case headerSequence:
			m.Sequence = cmp.Or(m.Sequence, parseSequence(value))
		case headerLastSequence:
			m.prev = cmp.Or(m.prev, parseSequence(value))
		case status.HeaderPriority:
			prioritized = true
		}
		kept = natsproto.AppendField(kept, name, value)
	}
	m.Subject = subject
	m.packed = true
	m.Header, m.Data = kept.Pack(data)
	m.Low = prioritized && isLow(m.Header)
	return m
}

// storedMessage converts a stored status to a message with the headers that it would have had
// live.
func storedMessage(st recovery.StoredStatus, prev uint64) *Message {
	return convertStored(st, prev, true)
}

// replayedMessage is like storedMessage, but a prev of 0 means that it is unknown.
func replayedMessage(st recovery.StoredStatus, prev uint64) *Message {
	return convertStored(st, prev, prev > 0)
}

func convertStored(st recovery.StoredStatus, prev uint64, hasPrev bool) *Message {
	var buf [384]byte
	h := natsproto.Header(buf[:0])
	for name, value := range st.Header.All() {
		switch string(name) {
		case headerStream, headerSubject, headerSequence, headerLastSequence:
		case headerTime:
			if st.Time.IsZero() {
				h = natsproto.AppendField(h, name, value)
			}
		default:
			h = natsproto.AppendField(h, name, value)
		}
	}
	var text [len(time.RFC3339Nano)]byte
	h = natsproto.AppendField(h, headerSequence, strconv.AppendUint(text[:0], st.Sequence, 10))
	if !st.Time.IsZero() {
		h = natsproto.AppendField(h, headerTime, st.Time.UTC().AppendFormat(text[:0], time.RFC3339Nano))
	}
	if hasPrev {
		h = natsproto.AppendField(h, headerLastSequence, strconv.AppendUint(text[:0], prev, 10))
	}
	m := &Message{Subject: st.Subject, Sequence: st.Sequence, packed: true}
	m.Header, m.Data = h.Pack(st.Data)
	m.Low = isLow(m.Header)
	return m
}

// withoutEncodings returns a copy of m that shares the header and data, but nothing that was derived from them.
func (m *Message) withoutEncodings() *Message {
	c := *m
	c.encoded = nil
	c.encodedBuf = [1]encodedFrame{}
	c.subjectState = nil
	c.filtered = nil
	c.text = nil
	c.declined = 0
	return &c
}

// privateCopy returns a copy of m for a single receiver, which stays valid after the topic has moved on.
func (m *Message) privateCopy() *Message {
	c := m.withoutEncodings()
	if m.tracker != nil {
		before := m.positionBefore()
		c.tracker = nil
		c.earlierInBatch = nil
		c.basePosition = &before
	}
	return c
}

// Place returns the position of a receiver that has just received m. It tracks subjects
// individually, because another subject may have a gap that has not been detected yet. It may
// only be called within Receiver.Deliver.
func (m *Message) Place() streampos.Position {
	var before streampos.Position
	switch {
	case m.fixedPosition != nil:
		return *m.fixedPosition
	case m.tracker != nil && m.tracker.LiteralSubject() != "":
		return streampos.Position{Epoch: m.Epoch, After: m.Sequence}
	case m.tracker != nil:
		before = m.positionBefore()
	case m.basePosition != nil:
		before = *m.basePosition
	}
	p := streampos.Position{Epoch: m.Epoch, After: before.After, Seen: map[string]uint64{}}
	maps.Copy(p.Seen, before.Seen)
	if m.Replayed {
		p.After = max(p.After, m.Sequence) // replays are in stream order
	}
	p.Seen[m.Subject] = max(p.Seen[m.Subject], m.Sequence)
	maps.DeleteFunc(p.Seen, func(_ string, seq uint64) bool { return seq <= p.After })
	return p
}

// positionBefore returns the position of a receiver just before m. It adds the earlier messages
// of the batch, because the topic records deliveries only after the whole batch.
func (m *Message) positionBefore() streampos.Position {
	p := m.tracker.Position()
	if len(m.earlierInBatch) == 0 {
		return p
	}
	seen := maps.Clone(p.Seen)
	if seen == nil {
		seen = map[string]uint64{}
	}
	for _, earlier := range m.earlierInBatch {
		seen[earlier.Subject] = max(seen[earlier.Subject], earlier.Sequence)
	}
	p.Seen = seen
	return p
}

// markTruncated adds status.HeaderTruncated with the first retained sequence. It must be called
// before m is delivered.
func (m *Message) markTruncated(first uint64) {
	m.Header = m.Header.With(status.HeaderTruncated, formatSequence(first))
	m.packed = false
}

func isLow(h natsproto.Header) bool {
	return string(h.Value(status.HeaderPriority)) == string(status.PriorityLow) && !natsproto.MustDeliver(h)
}

// storedAt returns the zero time if the header does not say when the stream stored its status.
func storedAt(h natsproto.Header) (at time.Time) {
	_ = at.UnmarshalText(h.Value(headerTime))
	return at
}

func formatSequence(n uint64) string { return strconv.FormatUint(n, 10) }

// parseSequence returns 0 for a value that is not a number.
func parseSequence(value []byte) uint64 {
	n, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
