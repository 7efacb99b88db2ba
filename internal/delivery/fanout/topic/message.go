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

// Message is one message on its way to the receivers of a topic. It does not
// change once it is handed out.
type Message struct {
	Subject  string
	Header   natsproto.Header
	Data     []byte
	Epoch    string // of the sequence; "" when it is not known
	Sequence uint64 // 0 for what is not from the stream, such as presence
	Low      bool   // of low priority: the first to be left out for a slow browser
	// Replayed is true when it was read from the stream for this one subscription:
	// SubscribeAfter. What mends a hole for all is not.
	Replayed bool
	// Private is true if the topic has one receiver, so that Encoded would save nothing.
	Private bool

	packed         bool   // Header and Data are one allocation that holds nothing else
	prev           uint64 // Nats-Last-Sequence
	subjectState   *recovery.SubjectState
	tracker        *recovery.Tracker   // of the topic, while all its receivers are handed it
	basePosition   *streampos.Position // else: what its one receiver has beside
	earlierInBatch []*Message          // in the same run, while that is handed over
	encoded        []encodedFrame
	encodedBuf     [1]encodedFrame     // backs encoded, which seldom has more
	filtered       *filteredCopy       // made for the first receiver with a filter
	fixedPosition  *streampos.Position // if set, the result of Place
	declined       int                 // receivers that did not want it, of those who are to be counted
}

// encoded is a message in the form that one kind of subscription gets.
type encodedFrame struct {
	sid     string
	variant uint8
	frame   []byte
}

// maxEncoded bounds the forms that a message keeps: most subscriptions to a
// subject have one of a few sids, so a short list serves nearly all.
const maxEncoded = 16

// Encoder appends a message in the form that subscriptions with the sid get, of one
// variant, such as "without headers".
type Encoder func(dst []byte, m *Message, sid string, variant uint8) []byte

// Encoded returns the message as encode makes it for the sid and the variant, made once
// for all receivers that ask alike. The bytes may be kept but not changed. Only for use
// within Receiver.Deliver.
func (m *Message) Encoded(sid string, variant uint8, encode Encoder) []byte {
	if m.encoded == nil {
		m.encoded = m.encodedBuf[:0]
	}
	return encodeOnce(&m.encoded, sid, variant, func() []byte { return encode(nil, m, sid, variant) })
}

// Decline says that the receiver does not want m although it was handed it, so that
// it is no delivery. Once at most for a receiver, and only within Receiver.Deliver or
// RunReceiver.DeliverRun.
func (m *Message) Decline() { m.declined++ }

func encodeOnce(cache *[]encodedFrame, sid string, variant uint8, encode func() []byte) []byte {
	for i := range *cache {
		if e := &(*cache)[i]; e.variant == variant && e.sid == sid {
			return e.frame
		}
	}
	frame := encode()
	if len(*cache) < maxEncoded || sid == "" { // no client chooses the forms without a sid
		*cache = append(*cache, encodedFrame{sid: sid, variant: variant, frame: frame})
	}
	return frame
}

// Maker makes the messages that come from upstream. It allocates their structs several at a
// time, so whoever keeps a message for long keeps a copy. The zero value is ready to use. It
// is not safe for concurrent use.
type MessageFactory struct{ spare []Message }

const messageAllocBatch = 16

// New copies a message, without the headers that repeat the stream's name and the subject.
func (k *MessageFactory) New(subject string, header natsproto.Header, data []byte) *Message {
	if len(k.spare) == 0 {
		k.spare = make([]Message, messageAllocBatch)
	}
	m := &k.spare[0]
	k.spare = k.spare[1:]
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
	m.Subject, m.packed = subject, true
	m.Header, m.Data = pack(kept, data)
	m.Low = prioritized && isLow(m.Header)
	return m
}

// pack copies a header and a payload into one allocation.
func pack(header, data []byte) (packedHeader, packedData []byte) {
	b := append(append(make([]byte, 0, len(header)+len(data)), header...), data...)
	return b[:len(header):len(header)], b[len(header):]
}

// storedMessage gives a status that was fetched the headers that it would have
// had live.
func storedMessage(st recovery.StoredStatus, prev uint64) *Message {
	m := replayedMessage(st)
	m.Header = m.Header.With(headerLastSequence, formatSequence(prev))
	return m
}

// replayedMessage is storedMessage where it is not known what stood before.
func replayedMessage(st recovery.StoredStatus) *Message {
	var buf [384]byte
	h := natsproto.Header(buf[:0])
	for name, value := range natsproto.AppendFields(make([]byte, 0, len(buf)), st.Header).All() {
		switch string(name) {
		case headerStream, headerSubject, headerSequence:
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
	m := &Message{Subject: st.Subject, Header: append(natsproto.Header(nil), h...), Data: st.Data, Sequence: st.Sequence}
	m.Low = isLow(m.Header)
	return m
}

// own returns the message for one receiver alone: it shares header and data, and
// none of the forms that others ask for meanwhile.
func (m *Message) privateCopy() *Message {
	c := *m
	c.encoded, c.encodedBuf, c.subjectState, c.filtered, c.declined = nil, [1]encodedFrame{}, nil, nil, 0
	if m.tracker != nil {
		before := m.positionBefore()
		c.tracker, c.earlierInBatch, c.basePosition = nil, nil, &before
	}
	return &c
}

// Place is how far a receiver has everything that was handed m: of each subject it says
// it by itself, as something may be missing on one that is not found yet. Only for use
// within Receiver.Deliver.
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
		p.After = max(p.After, m.Sequence) // it was read in the order of the stream
	}
	p.Seen[m.Subject] = max(p.Seen[m.Subject], m.Sequence)
	maps.DeleteFunc(p.Seen, func(_ string, seq uint64) bool { return seq <= p.After })
	return p
}

// placeBefore is how far a receiver of m is that has not got m itself: the topic notes what
// it has handed over only behind the whole run.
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

// tell adds to a message that nobody has yet that retention has taken something
// before it: the first sequence that could be had.
func (m *Message) markTruncated(first uint64) {
	m.Header, m.packed = m.Header.With(status.HeaderTruncated, formatSequence(first)), false
}

func isLow(h natsproto.Header) bool {
	return string(h.Value(status.HeaderPriority)) == string(status.PriorityLow) && !mustDeliver(h)
}

// mustDeliver is status.MustDeliver for header lines.
func mustDeliver(h natsproto.Header) bool {
	kind := h.Value(status.HeaderRun)
	return kind != nil && string(kind) != status.RunHeaderStatus
}

// number is a header's value.
func formatSequence(n uint64) string { return strconv.FormatUint(n, 10) }

// parseNumber returns 0 for a value that is not a number.
func parseSequence(value []byte) uint64 {
	n, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
