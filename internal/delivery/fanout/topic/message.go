package topic

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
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
	Header   nats.Header
	Data     []byte
	Epoch    string // of the sequence; "" when it is not known
	Sequence uint64 // 0 for what is not from the stream, such as presence
	Low      bool   // of low priority: the first to be left out for a slow browser
	// Replayed is true when it was read from the stream for this one subscription:
	// SubscribeAfter. What mends a hole for all is not.
	Replayed bool

	prev     uint64 // Nats-Last-Sequence
	position *recovery.Position
	at       *recovery.Positions // of the topic, while all its receivers are handed it
	before   *streampos.Position // else: what its one receiver has beside
	ahead    []*Message          // in the same run, while that is handed over
	encoded  []encoded
	filtered *filteredCopy       // made for the first receiver with a filter
	place    *streampos.Position // if set, the result of Place
	declined int                 // receivers that did not want it, of those who are to be counted
}

// encoded is a message in the form that one kind of subscription gets.
type encoded struct {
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
	return encodeOnce(&m.encoded, sid, variant, func() []byte { return encode(nil, m, sid, variant) })
}

// Decline says that the receiver does not want m although it was handed it, so that
// it is no delivery. Once at most for a receiver, and only within Receiver.Deliver or
// RunReceiver.DeliverRun.
func (m *Message) Decline() { m.declined++ }

func encodeOnce(known *[]encoded, sid string, variant uint8, encode func() []byte) []byte {
	for i := range *known {
		if e := &(*known)[i]; e.variant == variant && e.sid == sid {
			return e.frame
		}
	}
	frame := encode()
	if len(*known) < maxEncoded || sid == "" { // no client chooses the forms without a sid
		*known = append(*known, encoded{sid: sid, variant: variant, frame: frame})
	}
	return frame
}

// NewMessage is one that came from upstream.
func NewMessage(m *nats.Msg) *Message {
	return &Message{
		Subject:  m.Subject,
		Header:   m.Header,
		Data:     m.Data,
		Sequence: headerNumber(m.Header, headerSequence),
		Low:      isLow(m.Header),
		prev:     headerNumber(m.Header, headerLastSequence),
	}
}

// storedMessage gives a status that was fetched the headers that it would have
// had live.
func storedMessage(st recovery.Stored, prev uint64) *Message {
	m := replayedMessage(st)
	m.Header[headerLastSequence] = number(prev)
	return m
}

// replayedMessage is storedMessage where it is not known what stood before.
func replayedMessage(st recovery.Stored) *Message {
	h := make(nats.Header, len(st.Header)+3)
	maps.Copy(h, st.Header)
	h[headerSequence] = number(st.Sequence)
	if !st.Time.IsZero() {
		h[headerTime] = []string{st.Time.UTC().Format(time.RFC3339Nano)}
	}
	return &Message{Subject: st.Subject, Header: h, Data: st.Data, Sequence: st.Sequence, Low: isLow(h)}
}

// own returns the message for one receiver alone: it shares header and data, and
// none of the forms that others ask for meanwhile.
func (m *Message) own() *Message {
	c := *m
	c.encoded, c.position, c.filtered, c.declined = nil, nil, nil, 0
	if m.at != nil {
		before := m.placeBefore()
		c.at, c.ahead, c.before = nil, nil, &before
	}
	return &c
}

// Place is how far a receiver has everything that was handed m: of each subject it says
// it by itself, as something may be missing on one that is not found yet. Only for use
// within Receiver.Deliver.
func (m *Message) Place() streampos.Position {
	var before streampos.Position
	switch {
	case m.place != nil:
		return *m.place
	case m.at != nil && m.at.LiteralSubject() != "":
		return streampos.Position{Epoch: m.Epoch, After: m.Sequence}
	case m.at != nil:
		before = m.placeBefore()
	case m.before != nil:
		before = *m.before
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
func (m *Message) placeBefore() streampos.Position {
	p := m.at.Place()
	if len(m.ahead) == 0 {
		return p
	}
	seen := maps.Clone(p.Seen)
	if seen == nil {
		seen = map[string]uint64{}
	}
	for _, earlier := range m.ahead {
		seen[earlier.Subject] = max(seen[earlier.Subject], earlier.Sequence)
	}
	p.Seen = seen
	return p
}

// tell adds to a message that nobody has yet that retention has taken something
// before it: the first sequence that could be had.
func (m *Message) tell(first uint64) {
	m.Header = maps.Clone(m.Header)
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header[status.HeaderTruncated] = number(first)
}

func isLow(h nats.Header) bool {
	v := h[status.HeaderPriority]
	return len(v) > 0 && v[0] == string(status.PriorityLow) && !status.MustDeliver(h)
}

// number is a header's value.
func number(n uint64) []string { return []string{strconv.FormatUint(n, 10)} }

func headerNumber(h nats.Header, name string) uint64 {
	v := h[name]
	if len(v) == 0 {
		return 0
	}
	n, err := strconv.ParseUint(v[0], 10, 64)
	if err != nil {
		return 0
	}
	return n
}
