package topic_test

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

func TestMessageIsEncodedOncePerSIDAndVariant(t *testing.T) {
	encodeCalls := 0
	encode := func(dst []byte, m *topic.Message, sid string, variant uint8) []byte {
		encodeCalls++
		return fmt.Appendf(dst, "%s %d %s", sid, variant, m.Data)
	}
	m := &topic.Message{Data: []byte("status")}
	for range 2 {
		for _, sid := range []string{"1", "2"} {
			for variant := range uint8(2) {
				want := fmt.Sprintf("%s %d status", sid, variant)
				if got := string(m.Encoded(sid, variant, encode)); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
		}
	}
	if encodeCalls != 4 {
		t.Errorf("encoded %d times", encodeCalls)
	}
}

// Clients choose their sids, so the number of cached encodings must be limited. The others are
// encoded again.
func TestMessageLimitsCachedEncodings(t *testing.T) {
	encodeCalls := 0
	encode := func(dst []byte, _ *topic.Message, sid string, _ uint8) []byte {
		encodeCalls++
		return append(dst, sid...)
	}
	m := &topic.Message{}
	const sids, kept = 40, 16
	for range 2 {
		for i := range sids {
			if sid := fmt.Sprint(i); string(m.Encoded(sid, 0, encode)) != sid {
				t.Fatal("got the encoding for another sid")
			}
		}
	}
	if want := sids + sids - kept; encodeCalls != want {
		t.Errorf("encoded %d times, want %d", encodeCalls, want)
	}
}

func newMessage(m *nats.Msg) *topic.Message {
	return new(topic.MessageFactory).New(m.Subject, natsproto.AppendFields(nil, m.Header), m.Data)
}

func TestMessageFactoryCopiesBytes(t *testing.T) {
	header := natsproto.Header("Status-Priority: low\r\nNats-Stream: STATUS\r\nNats-Subject: status.c1.tool\r\nNats-Sequence: 7\r\n")
	data := []byte("payload")
	m := new(topic.MessageFactory).New("status.c1.tool", header, data)
	clear(header)
	clear(data)
	if m.Header.String() != "Status-Priority: low\r\nNats-Sequence: 7\r\n" || string(m.Data) != "payload" || m.Sequence != 7 || !m.Low {
		t.Errorf("got %+v", m)
	}
}
