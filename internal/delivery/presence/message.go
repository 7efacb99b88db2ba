package presence

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Subjects of the node protocol. They have one more token than presence.<c>, so they cannot
// collide with a conversation.
const (
	nodeSubjects = "presence.node.*"
	nodePrefix   = "presence.node."

	verbDiff     = "diff"     // entries that changed
	verbSnapshot = "snapshot" // all entries in a range of buckets
	verbBye      = "bye"      // the node is stopping
)

// Limits on the values in another node's messages.
const (
	maxNodeBytes   = 128
	maxLost        = 1 << 12
	maxConnections = 1 << 20 // per user, conversation and node
	maxUnixMillis  = 1 << 43 // the year 2248
	maxExactInt    = 1 << 53 // limit of integers that every JSON parser represents exactly
)

// message is one message of the node protocol.
type message struct {
	verb string
	// Node and Incarnation identify the sender. The incarnation is the node's start time in
	// Unix microseconds.
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	// Seq is the sender's change number. In a snapshot, it is the number of the last change
	// included.
	Seq uint64 `json:"seq"`
	// Ready is true if the node may announce.
	Ready bool `json:"ready"`
	// From and To give the bucket range [From, To) of a snapshot. Both are 0 in a heartbeat.
	From    int     `json:"from,omitempty"`
	To      int     `json:"to,omitempty"`
	Entries []entry `json:"members,omitempty"`
	// Lost lists, in a snapshot, the nodes that timed out and have since reappeared.
	Lost []string `json:"lost,omitempty"`

	// The fields below travel in headers; see checksum.go.
	checksum uint64
	resync   uint64
}

// isChecksumHeartbeat reports whether the message has a checksum in place of a snapshot's entries.
func (m message) isChecksumHeartbeat() bool {
	return m.verb == verbSnapshot && m.To == 0
}

// key identifies a user in a conversation.
type key struct {
	conversation status.ConversationID
	user         status.UserID
}

// value is a node's state for a key: the number of connections, which may be 0, and the start
// of the presence in Unix milliseconds.
type value struct {
	connections int
	since       int64
}

// entry is the wire form of a key and its value.
type entry struct {
	Conversation status.ConversationID `json:"c"`
	User         status.UserID         `json:"u"`
	Connections  int                   `json:"n"`
	Since        int64                 `json:"t,omitempty"`
}

func (e entry) key() key     { return key{e.Conversation, e.User} }
func (e entry) value() value { return value{e.Connections, e.Since} }

func newEntry(k key, v value) entry { return entry{k.conversation, k.user, v.connections, v.since} }

// size returns an upper estimate of the entry's encoded size.
func (e entry) size() int { return len(e.Conversation) + 2*len(e.User) + 64 }

// time returns since as a time in UTC.
func (v value) time() time.Time { return time.UnixMilli(v.since).UTC() }

// numBuckets is the number of buckets into which a snapshot can be split. It is part of the
// protocol.
const numBuckets = 256

// bucket returns the key's bucket, by FNV-1a over both strings. It is part of the protocol.
func (k key) bucket() int {
	h := hash(hashStart, string(k.conversation))
	return int(hash(hash(h, "\x00"), string(k.user)) % numBuckets)
}

const hashStart uint32 = 2166136261

// hash continues the 32-bit FNV-1a hash h with s.
func hash(h uint32, s string) uint32 {
	for i := range len(s) {
		h = (h ^ uint32(s[i])) * 16777619
	}
	return h
}

// encode returns the JSON of a message or an announcement, without HTML escapes.
func encode(v any) []byte {
	data, err := strictjson.Encode(v)
	if err != nil { // numbers, strings and current times always encode
		panic("presence: " + err.Error())
	}
	return data
}

// decode parses and validates a node protocol message. It ignores unknown fields, because the
// sender may run a later version.
func decode(subject string, header nats.Header, data []byte) (message, error) {
	verb := strings.TrimPrefix(subject, nodePrefix)
	if verb != verbDiff && verb != verbSnapshot && verb != verbBye {
		return message{}, fmt.Errorf("presence: unknown verb %s", status.Quote(verb))
	}
	m, err := strictjson.DecodeRecord[message](data)
	if err != nil {
		return message{}, fmt.Errorf("presence: decode node message: %w", err)
	}
	m.verb = verb
	if err := m.parseHeader(header); err != nil {
		return message{}, err
	}
	if err := m.check(); err != nil {
		return message{}, err
	}
	return m, nil
}

func (m message) check() error {
	switch {
	case !validNode(m.Node):
		return fmt.Errorf("presence: invalid node name %s", status.Quote(m.Node))
	case m.Incarnation == 0 || m.Incarnation > maxExactInt || m.Seq > maxExactInt:
		return fmt.Errorf("presence: incarnation %d or sequence %d is out of range", m.Incarnation, m.Seq)
	case m.From < 0 || m.To > numBuckets || m.From > m.To:
		return fmt.Errorf("presence: buckets %d to %d are out of range", m.From, m.To)
	case m.verb != verbSnapshot && m.To != 0,
		m.verb == verbBye && len(m.Entries) > 0:
		return fmt.Errorf("presence: unexpected field in %s message", m.verb)
	}
	if len(m.Lost) > maxLost {
		return fmt.Errorf("presence: message lists %d lost nodes, at most %d are allowed", len(m.Lost), maxLost)
	}
	for _, e := range m.Entries {
		if err := m.checkEntry(e); err != nil {
			return err
		}
	}
	return nil
}

func (m message) checkEntry(e entry) error {
	if _, err := status.ParseConversationID(string(e.Conversation)); err != nil {
		return fmt.Errorf("presence: %w", err)
	}
	if _, err := status.ParseUserID(string(e.User)); err != nil {
		return fmt.Errorf("presence: %w", err)
	}
	minConnections := 0
	if m.verb == verbSnapshot {
		minConnections = 1
		if b := e.key().bucket(); b < m.From || b >= m.To {
			return fmt.Errorf("presence: entry of bucket %d is outside the message's buckets %d to %d", b, m.From, m.To)
		}
	}
	if e.Connections < minConnections || e.Connections > maxConnections || e.Since < 0 || e.Since > maxUnixMillis {
		return fmt.Errorf("presence: connection count %d or start time %d is out of range", e.Connections, e.Since)
	}
	return nil
}

func validNode(s string) bool {
	return s != "" && len(s) <= maxNodeBytes && utf8.ValidString(s) && strings.IndexFunc(s, unicode.IsControl) < 0
}
