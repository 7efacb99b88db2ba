package ingest

import (
	"bytes"
	"iter"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// MaxBatchBytes limits a publisher's batch, which has at most MaxBurst statuses.
const MaxBatchBytes = 1 << 20

// BatchSink is a Sink that also stores independent statuses together.
type BatchSink interface {
	Sink
	// Knows reports whether Check would find the category in memory. It does not block.
	Knows(status.ConversationID, status.Category) bool
	// StoreEach sends checked messages to the stream, and waits for the outcome of each.
	StoreEach([]*nats.Msg, Authorizer) []Outcome
	// StoreInOrder is StoreIf with an outcome for every message. Those that are not sent because of
	// an earlier one's error have that error too.
	StoreInOrder(msgs []*nats.Msg, authorize func() *status.Error) []Outcome
}

// Authorizer is called after each wait, just before messages of a batch are sent.
type Authorizer interface {
	// AuthorizeSender decides on all of them, and AuthorizeItem on the one with an index.
	AuthorizeSender() *status.Error
	AuthorizeItem(index int) *status.Error
}

// Outcome is the reply to one status. The zero value means none yet.
type Outcome struct {
	Ack Ack
	Err *status.Error
}

// Submitter passes valid statuses to their runs. If it neither takes nor rejects one, the caller stores it.
type Submitter interface {
	Submit(status.ConversationID, status.Category, *nats.Msg) (taken bool, refusal *status.Error)
}

// RunBatch is a Submitter that may keep what it has taken until Flush. It is not safe for concurrent use.
type RunBatch interface {
	Submitter
	Flush()
}

// Each status of a batch has a reply subject of its own, for the stream and for an owner of release 0.6.
// A later owner sends the replies that it has ready in one message, with a line "<index> <reply>" for each.
//
//	_INBOX_broadcaster.<connection>.<batch>.<index>.item
//	_INBOX_broadcaster.<connection>.<batch>.replies
const (
	itemSuffix = ".item"
	// RepliesToken is the last token of the subject with several replies.
	RepliesToken = "replies"
)

// ItemReply returns the reply subject of a status in the batch with an inbox.
func ItemReply(inbox string, index int) string { return inbox + "." + strconv.Itoa(index) + itemSuffix }

// ParseItemReply reverses ItemReply. It reports false for any other subject.
func ParseItemReply(subject string) (inbox, index string, ok bool) {
	rest, isItem := strings.CutSuffix(subject, itemSuffix)
	if !isItem || !strings.HasPrefix(rest, "_INBOX_broadcaster.") || strings.Count(rest, ".") != 3 {
		return "", "", false
	}
	dot := strings.LastIndexByte(rest, '.')
	return rest[:dot], rest[dot+1:], true
}

// AppendReply adds a line to a message with several replies.
func AppendReply(replies []byte, index string, reply []byte) []byte {
	replies = append(append(replies, index...), ' ')
	return append(append(replies, bytes.TrimSpace(reply)...), '\n')
}

// Replies yields what AppendReply has added.
func Replies(replies []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(index, reply []byte) bool) {
		for line := range bytes.Lines(replies) {
			index, reply, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
			if !yield(index, reply) {
				return
			}
		}
	}
}
