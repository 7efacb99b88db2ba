package checkpoint

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// clockHeader holds the sender's clock at the time it created a message. Expiry times in
// checkpoints use that clock, which may differ from the reader's by minutes, so the reader uses
// the header to compute the remaining lifetime.
const clockHeader = "Marks-Clock" // Unix time in milliseconds

// newMessageWithClock returns a message with the records as its payload and the current time in
// clockHeader.
func newMessageWithClock(subject string, records []byte) *nats.Msg {
	m := nats.NewMsg(subject)
	m.Data = records
	m.Header.Set(clockHeader, strconv.FormatInt(time.Now().UnixMilli(), 10))
	return m
}

// senderClock returns the value of clockHeader. Without the header, it returns 0 and false.
func senderClock(header nats.Header) (millis int64, ok bool) {
	millis, err := strconv.ParseInt(header.Get(clockHeader), 10, 64)
	return millis, err == nil
}

// adjustForClockSkew converts the records' expiry times to this node's clock. createdAt is the
// creation time of the message by this node's clock. Messages that earlier versions stored have no
// clockHeader and are not adjusted.
func adjustForClockSkew(records []record, header nats.Header, createdAt time.Time) {
	senderMillis, ok := senderClock(header)
	if !ok {
		return
	}
	skew := createdAt.Sub(time.UnixMilli(senderMillis))
	for _, r := range records {
		if st := r.socket; st != nil {
			st.openedAt = st.openedAt.Add(skew)
			if !st.isOpen() {
				st.closedAt = st.closedAt.Add(skew)
			}
		}
		for subject, cp := range r.checkpoints {
			if !cp.expiresAt.IsZero() {
				cp.expiresAt = cp.expiresAt.Add(skew)
				r.checkpoints[subject] = cp
			}
		}
	}
}
