package replysubject

import (
	"strconv"
	"strings"
)

const plainPrefix = "plain"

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

// IsPlain reports whether a status with this reply subject was published without one, so that its publisher
// learns of no rejection.
func IsPlain(reply string) bool {
	if reply == "" {
		return true
	}
	burst := BurstOf(reply)
	return burst != "" && strings.HasPrefix(reply, burst) && strings.HasPrefix(reply[len(burst)+1:], plainPrefix)
}
