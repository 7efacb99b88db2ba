package bench

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// The format of a published status. It resembles a progress report of a build or an agent, and
// ends with two fixed-width fields: the send time in nanoseconds since the start of the run, and
// the message number. It is complete, so the server has no fields to add.
const (
	statusFormat = `{"category":%q,"text":"Processing the query, step 2 of 3","timestamp":"2024-01-19T12:00:00Z",` +
		`"metadata":{"step":2,"total_steps":3,"sent":"%016d","number":"%010d"}}`
	sentDigits   = 16
	numberDigits = 10
	numberPrefix = `","number":"`
	statusSuffix = `"}}`
)

var statusTemplate = fmt.Appendf(nil, statusFormat, "engine", 0, 0)

// appendStatus avoids fmt, because the load generator shares the processors with the servers.
func appendStatus(dst []byte, sent time.Duration, number int) []byte {
	dst = append(dst, statusTemplate...)
	numberAt := len(dst) - len(statusSuffix) - numberDigits
	putDigits(dst[numberAt:][:numberDigits], int64(number))
	putDigits(dst[numberAt-len(numberPrefix)-sentDigits:][:sentDigits], int64(sent))
	return dst
}

// putDigits fills b with the last decimal digits of n, which must not be negative.
func putDigits(b []byte, n int64) {
	for i := range slices.Backward(b) {
		b[i] = '0' + byte(n%10)
		n = n / 10
	}
}

// padStatus lengthens the text of a status until the status has size bytes. The padding
// resembles a build log and differs for each number.
func padStatus(status []byte, size, number int) []byte {
	missing := size - len(status)
	if missing <= 0 {
		return status
	}
	random := rand.New(rand.NewPCG(uint64(number), 0))
	var text []byte
	for len(text) < missing {
		text = fmt.Appendf(text, "compiled module %x in %d ms; ", random.Uint32(), random.IntN(1000))
	}
	const field = `"text":"`
	return slices.Insert(status, bytes.Index(status, []byte(field))+len(field), text[:missing]...)
}

// parseStatus returns the send time and number that appendStatus wrote.
func parseStatus(b []byte) (sent time.Duration, number int, err error) {
	const size = sentDigits + len(numberPrefix) + numberDigits + len(statusSuffix)
	if len(b) < size || !bytes.HasSuffix(b, []byte(statusSuffix)) {
		return 0, 0, fmt.Errorf("not one of our statuses: %q", b)
	}
	b = b[len(b)-size:]
	n := parseDigits(b[:sentDigits])
	m := parseDigits(b[sentDigits+len(numberPrefix) : size-len(statusSuffix)])
	if n < 0 || m < 0 {
		return 0, 0, fmt.Errorf("not one of our statuses: it ends in %q", b)
	}
	return time.Duration(n), int(m), nil
}

// parseDigits returns the decimal number in b, or -1 if b has another character.
func parseDigits(b []byte) (n int64) {
	for _, c := range b {
		if c < '0' || c > '9' {
			return -1
		}
		n = n*10 + int64(c-'0')
	}
	return n
}

// subjectOf returns the subject of conversation i.
func subjectOf(i int) string { return "status." + conversationOf(i) + ".engine" }

func conversationOf(i int) string { return "bench" + strconv.Itoa(i) }

func userName(i int) string { return "user" + strconv.Itoa(i) }

// sidOf returns the subscription id that socket i uses. Real clients count from 1.
func sidOf(i int) string { return strconv.Itoa(1 + i%distinctSIDs) }

const distinctSIDs = 4

// sequenceHeaders returns the values of the Nats-Sequence and Nats-Last-Sequence headers of a
// stored status. Message numbers start at 0, stream sequences at 1.
func sequenceHeaders(number, subjects int) (sequence, last string) {
	return strconv.Itoa(number + 1), strconv.Itoa(max(0, number+1-subjects))
}

// appendFrame appends a WebSocket frame with one HMSG. It matches what the gateway sends for a
// status, so that the baseline server writes the same bytes.
func appendFrame(dst []byte, subject, sid, sequence, last string, payload []byte) []byte {
	header := "NATS/1.0\r\nNats-Last-Sequence: " + last + "\r\nNats-Sequence: " + sequence + "\r\n\r\n"
	line := fmt.Sprintf("HMSG %s %s %d %d\r\n", subject, sid, len(header), len(header)+len(payload))
	n := len(line) + len(header) + len(payload) + len("\r\n")
	dst = append(dst, 0x82, 126, byte(n>>8), byte(n))
	dst = append(dst, line...)
	dst = append(dst, header...)
	dst = append(dst, payload...)
	return append(dst, "\r\n"...)
}
