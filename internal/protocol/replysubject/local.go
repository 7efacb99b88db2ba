package replysubject

import (
	"bytes"
	"strconv"
	"strings"
)

// A transport in this process stores several statuses with one call. Each has a reply subject of its
// own, for the stream. The owner of the runs sends the replies that it has
// ready for a batch in one message, with a line "<index> <reply>" for each.
const (
	itemSuffix   = ".item"
	repliesToken = "replies"
)

// AppendBurst appends the reply subject of a status that depends on the earlier ones of its call.
func (in Inbox) AppendBurst(dst []byte, call uint64, index int) []byte {
	dst = append(append(dst, in...), '.')
	dst = append(strconv.AppendUint(dst, call, 10), '.')
	return strconv.AppendInt(dst, int64(index), 10)
}

// AppendItem appends the reply subject of a status in a batch.
func (in Inbox) AppendItem(dst []byte, call uint64, index int) []byte {
	return append(in.AppendBurst(dst, call, index), itemSuffix...)
}

// ReadReplies passes each reply in a message to record, with the call and the index of its status. It
// reports whether the subject is in the inbox.
func (in Inbox) ReadReplies(subject string, data []byte, record func(call uint64, index int, reply []byte)) bool {
	rest, ok := in.cut(subject)
	if !ok {
		return false
	}
	first, rest, _ := strings.Cut(rest, ".")
	second, _, _ := strings.Cut(rest, ".")
	call, _ := strconv.ParseUint(first, 10, 64)
	recordValid := func(digits string, reply []byte) {
		if index, err := strconv.Atoi(digits); err == nil && index >= 0 {
			record(call, index, reply)
		}
	}
	if second != repliesToken {
		recordValid(second, data)
		return true
	}
	for line := range bytes.Lines(data) {
		digits, reply, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		recordValid(string(digits), reply)
	}
	return true
}

// BurstOf returns what the reply subjects of one burst share, even behind a detour. Each status of a
// batch is a burst of its own. The result is "" for the subject of a NATS publisher.
func BurstOf(reply string) string {
	start := strings.LastIndex(reply, root)
	if start < 0 {
		return ""
	}
	burst := reply[start:strings.LastIndexByte(reply, '.')]
	number := burst[strings.LastIndexByte(burst, '.')+1:]
	if _, err := strconv.ParseUint(number, 10, 64); err != nil {
		return ""
	}
	return burst
}

// Item is a parsed result of AppendItem.
type Item struct {
	// Batch is the same for all items of one call.
	Batch Batch
	index string
}

// Batch is the common prefix of the reply subjects of a batch.
type Batch string

// ParseItem reports false for any other subject.
func ParseItem(subject string) (_ Item, ok bool) {
	rest, isItem := strings.CutSuffix(subject, itemSuffix)
	if !isItem || !strings.HasPrefix(rest, root) || strings.Count(rest, ".") != 3 {
		return Item{}, false
	}
	dot := strings.LastIndexByte(rest, '.')
	return Item{Batch: Batch(rest[:dot]), index: rest[dot+1:]}, true
}

// AppendReply adds the item's reply to a message for Batch.Replies.
func (it Item) AppendReply(replies, reply []byte) []byte {
	replies = append(append(replies, it.index...), ' ')
	return append(append(replies, bytes.TrimSpace(reply)...), '\n')
}

// Replies returns the subject of a message with several replies.
func (b Batch) Replies() string { return string(b) + "." + repliesToken }
