package history

import (
	"cmp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// chunk is the result of one unfiltered request: all messages in the sequence range [from,
// through] at one moment. It is immutable.
type chunk struct {
	from, through uint64
	instance      string // the stream's instance just before the read
	bytes         int
	messages      []Message
	first         map[string]int // index of each conversation's first message
	next          []int          // index of the same conversation's next message; 0 for none
}

// newChunk builds a chunk from the messages read at from, ignoring those after last. read must
// not be empty, because only its messages show how far the read got.
func newChunk(instance string, from, last uint64, read []Message) *chunk {
	p := &chunk{from: from, through: min(last, read[len(read)-1].Sequence), instance: instance, first: map[string]int{}}
	n := len(read)
	for n > 0 && read[n-1].Sequence > last {
		n--
	}
	p.messages = slices.Clone(read[:n])
	p.next = make([]int, n)
	for i, m := range slices.Backward(p.messages) {
		c := conversationPrefix(m.Subject)
		p.next[i] = p.first[c] // 0 can mean none, because index 0 never follows another
		p.first[c] = i
		p.bytes += messageOverheadBytes + len(m.Subject) + len(m.Header) + len(m.Data)
	}
	return p
}

// conversationPrefix returns the prefix status.<c>. of status.<c>.<cat>.
func conversationPrefix(subject string) string {
	return subject[:strings.LastIndexByte(subject, '.')+1]
}

func (p *chunk) contains(seq uint64) bool { return p.from <= seq && seq <= p.through }

// findChunk returns the chunk that contains the sequence, or nil.
func findChunk(chunks []*chunk, seq uint64) *chunk {
	for _, p := range chunks {
		if p.contains(seq) {
			return p
		}
	}
	return nil
}

// firstFrom returns the first message of any conversation at or after from, or nil.
func (p *chunk) firstFrom(from uint64) *Message {
	i, _ := slices.BinarySearchFunc(p.messages, from, bySequence)
	if i == len(p.messages) {
		return nil
	}
	return &p.messages[i]
}

func bySequence(m Message, seq uint64) int { return cmp.Compare(m.Sequence, seq) }

// firstGap returns the first sequence between after and before at which messages may have been
// dropped since the preceding ones were read, or 0 if there is none. That is either the start
// of the chunk, which was read at a different time than the previous one, or a missing
// sequence, because messages can expire during a read (nats-server 2.15.2).
func (p *chunk) firstGap(after, before uint64) uint64 {
	at := p.from
	if at > after && at < before {
		return at
	}
	for _, m := range p.messages {
		if m.Sequence > at && at > after && at < before {
			return at
		}
		at = m.Sequence + 1
	}
	if at <= p.through && at > after && at < before {
		return at
	}
	return 0
}

// messagesOf iterates over a conversation's messages at or after from.
func (p *chunk) messagesOf(c status.ConversationID, from uint64) func(yield func(*Message) bool) {
	return func(yield func(*Message) bool) {
		i, ok := p.first[conversationPrefix(status.ConversationSubjects(c))]
		for ok {
			if m := &p.messages[i]; m.Sequence >= from && !yield(m) {
				return
			}
			i = p.next[i]
			ok = i > 0
		}
	}
}
