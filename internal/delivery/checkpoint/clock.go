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
func newMessageWithClock(subject string, records []byte) *nats.Msg {
	m := nats.NewMsg(subject)
	m.Data = records
	m.Header.Set(clockHeader, strconv.FormatInt(time.Now().UnixMilli(), 10))
	return m
}

// byThisClock has the marks end when they do, by the clock of this node, which showed made
// when the message was made. One of an earlier version does not tell its node's clock.
func adjustForClockSkew(records []record, header nats.Header, createdAt time.Time) {
	senderMillis, err := strconv.ParseInt(header.Get(clockHeader), 10, 64)
	if err != nil {
		return
	}
	skew := createdAt.Sub(time.UnixMilli(senderMillis))
	for _, r := range records {
		for subject, cp := range r.checkpoints {
			if !cp.expiresAt.IsZero() {
				cp.expiresAt = cp.expiresAt.Add(skew)
				r.checkpoints[subject] = cp
			}
		}
	}
}
