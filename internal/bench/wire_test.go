package bench

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"
)

// recorder is a natsHandler that records its calls.
type recorder struct {
	numbers []int
	replies []string // opcode and payload of each frame sent to the server
	pongs   int
	sent    time.Duration
}

func (h *recorder) message(_, b []byte) error {
	sent, number, err := parseStatus(b)
	h.sent = sent
	h.numbers = append(h.numbers, number)
	return err
}

func (h *recorder) send(op byte, payload []byte) error {
	h.replies = append(h.replies, fmt.Sprintf("%d %s", op, payload))
	return nil
}

func (h *recorder) pong() { h.pongs++ }

func TestNATSParserHandlesAnyChunkSize(t *testing.T) {
	var wire []byte
	for n := range 3 {
		sequence, last := sequenceHeaders(n, 1)
		wire = appendFrame(wire, subjectOf(0), sidOf(n), sequence, last, appendStatus(nil, 42, n))
	}
	wire = append(wire, 0x82, 12)
	wire = append(wire, "PING\r\nPONG\r\n"...)
	wire = append(wire, 0x89, 2, 'h', 'i')
	for chunkSize := 1; chunkSize <= len(wire); chunkSize++ {
		h := &recorder{}
		parse := natsParser(h, nil)
		for chunk := range slices.Chunk(wire, chunkSize) {
			if err := parse(bytes.Clone(chunk)); err != nil {
				t.Fatalf("chunks of %d: %v", chunkSize, err)
			}
		}
		if !slices.Equal(h.numbers, []int{0, 1, 2}) || h.sent != 42 || h.pongs != 1 || !slices.Equal(h.replies, []string{"2 PONG\r\n", "10 hi"}) {
			t.Fatalf("chunks of %d: got %+v", chunkSize, h)
		}
	}
}

func TestNATSParserRejectsUnexpectedInput(t *testing.T) {
	for name, wire := range map[string]string{
		"error operation":              "\x82\x0b-ERR 'no'\r\n",
		"close frame":                  "\x88\x02\x03\xe8",
		"incomplete operation":         "\x82\x04PING",
		"incomplete message":           "\x82\x13MSG status.c 1 9\r\n.",
		"message without size":         "\x82\x10MSG status.c 1 x\r\n",
		"message that is not a status": "\x82\x15MSG status.c 1 1\r\nx\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			if err := natsParser(&recorder{}, nil)([]byte(wire)); err == nil {
				t.Fatal("no error")
			}
		})
	}
}
