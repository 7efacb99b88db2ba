package checkpoint

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// The marks of a connection that has ended say until when they count, by the clock of the
// node that writes them. Another node's clock may be minutes off: so each message has the
// time at which it was made by the same clock, and what counts is how much was left then.
const clockHeader = "Marks-Clock" // milliseconds of Unix time

// message is one of the subject that says what its node's clock shows.
func message(subject string, records []byte) *nats.Msg {
	m := nats.NewMsg(subject)
	m.Data = records
	m.Header.Set(clockHeader, strconv.FormatInt(time.Now().UnixMilli(), 10))
	return m
}

// byThisClock has the marks end when they do, by the clock of this node, which showed made
// when the message was made. One of an earlier version does not tell its node's clock.
func byThisClock(records []record, header nats.Header, made time.Time) {
	theirs, err := strconv.ParseInt(header.Get(clockHeader), 10, 64)
	if err != nil {
		return
	}
	ahead := made.Sub(time.UnixMilli(theirs))
	for _, r := range records {
		for subject, sp := range r.marks {
			if !sp.until.IsZero() {
				sp.until = sp.until.Add(ahead)
				r.marks[subject] = sp
			}
		}
	}
}
