package phoenix

import (
	"bytes"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

func TestStatusIsEncodedOncePerFormat(t *testing.T) {
	m := &fanout.Message{Subject: "status.c1.tool", Sequence: 1, Data: []byte(`{"text":"` + strings.Repeat("x", 2000) + `"}`)}
	deliver := func(f format) []byte {
		ch := &channel{socket: &Socket{format: f}, joinRef: "3"}
		to := &statusFeed{format: f, joinRef: ch.pushRef(), out: &sendqueue.Outbox{}, buffering: true, categories: []*category{{name: "tool", sub: ch.subscription(m.Subject)}}}
		to.Deliver(m, nil)
		return to.buffered[0].frames
	}
	for f, start := range map[format]string{formatBase: `[3,null,`, formatBase | formatV1: `{"topic"`, formatBase | formatDeflate: ""} {
		first, second := deliver(f), deliver(f)
		if &first[0] != &second[0] || !bytes.HasPrefix(first[4:], []byte(start)) || (len(first) < 500) != (f&formatDeflate != 0) {
			t.Errorf("format %x: %.40q of %d bytes, shared: %t", f, first, len(first), &first[0] == &second[0])
		}
	}
}

func TestStatusWithDuplicateFieldIsDelivered(t *testing.T) {
	for data, want := range map[string]string{
		`{"text":"a","x":1,"x":2}`:           `"text":"a","x":2}`,
		`{"text":"a","x":1,"\u0078":2}`:      `"text":"a","x":2}`,
		`{"text":"a","\ud800":1,"\ud801":2}`: `"text":"a",`,
	} {
		if got := encodeStatus(nil, &fanout.Message{Subject: "status.c1.tool", Data: []byte(data)}, "", uint8(formatBase)); !bytes.Contains(got, []byte(want)) {
			t.Errorf("%s is sent as %q", data, got)
		}
	}
}

func TestNonObjectStatusIsSkipped(t *testing.T) {
	for _, data := range []string{"", "[]", `{"text":`, "{\"text\":\"\xff\"}"} {
		if got := encodeStatus(nil, &fanout.Message{Subject: "status.c1.tool", Data: []byte(data)}, "", uint8(formatBase)); len(got) > 0 {
			t.Errorf("%q is sent as %q", data, got)
		}
	}
}
