package replysubject

import (
	"strconv"
	"strings"
)

const (
	plainPrefix = "plain"
	// linkSuffix ends the reply subjects of a JetStream fast batch.
	linkSuffix = ".$FI"
	// linkOptions ask for as few reports of progress as possible, and for the batch to end at a gap.
	linkOptions = ".65535.fail."
)

// AppendTransit appends the reply subject of a status that the intake sends to the stream.
func (in Inbox) AppendTransit(dst []byte, token uint64) []byte {
	dst = append(append(dst, in...), '.')
	return strconv.AppendUint(dst, token, 10)
}

// AppendPlain appends the reply subject of a status that was published without one, and that the intake passes
// to the runs. The statuses of one write are a burst.
func (in Inbox) AppendPlain(dst []byte, write, token uint64) []byte {
	dst = append(in.AppendTransit(dst, write), "."+plainPrefix...)
	return strconv.AppendUint(dst, token, 10)
}

// ParseTransit parses a result of AppendTransit, whose write is 0, or of AppendPlain. An invalid token is 0.
func (in Inbox) ParseTransit(subject string) (token, write uint64) {
	digits, _ := in.cut(subject)
	if first, second, isPlain := strings.Cut(digits, "."+plainPrefix); isPlain {
		write, _ = strconv.ParseUint(first, 10, 64)
		digits = second
	}
	token, _ = strconv.ParseUint(digits, 10, 64)
	return token, write
}

// Chain identifies statuses that the intake sends to the stream as one fast batch.
type Chain struct {
	Sender string // unique in the cluster
	Token  uint64 // of the first status
	Length int    // at least 2
}

// AppendLink appends the reply subject of a chain's status. The first has the index 0.
func (in Inbox) AppendLink(dst []byte, c Chain, index int) []byte {
	operation := ".1" // append
	switch index {
	case 0:
		operation = ".0" // start
	case c.Length - 1:
		operation = ".2" // commit
	}
	dst = append(in.AppendTransit(dst, c.Token), '.')
	dst = strconv.AppendUint(append(dst, c.Sender...), c.Token, 36)
	dst = strconv.AppendInt(append(dst, linkOptions...), int64(index+1), 10)
	return append(append(dst, operation...), linkSuffix...)
}

// ParseLink returns the chain's token in a result of AppendLink. It reports false for the other forms.
func (in Inbox) ParseLink(subject string) (token uint64, ok bool) {
	if !strings.HasSuffix(subject, linkSuffix) {
		return 0, false
	}
	rest, _ := in.cut(subject)
	digits, _, _ := strings.Cut(rest, ".")
	token, _ = strconv.ParseUint(digits, 10, 64)
	return token, true
}

// IsPlain reports whether a status with this reply subject was published without one, so that its publisher
// learns of no rejection.
func IsPlain(reply string) bool {
	if reply == "" {
		return true
	}
	burst := BurstOf(reply)
	return burst != "" && strings.HasPrefix(reply, burst) && strings.HasPrefix(reply[len(burst)+1:], plainPrefix)
}
