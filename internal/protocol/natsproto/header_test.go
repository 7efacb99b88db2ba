package natsproto_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

func FuzzHeaderAgreesWithNATSGo(f *testing.F) {
	for _, block := range []string{
		"NATS/1.0\r\nA: 1\r\nB:\t 2 \r\nA:3:4\r\nEmpty:\r\n\r\n", "NATS/1.0\nA: 1\n\nignored", "NATS/1.0\r\n\r\n",
		"NATS/1.0 503\r\n\r\n", "NATS/1.0 404 Not Found\r\nStatus: 1\r\n\r\n", "NATS/1.0 \r\n\r\n", "NATS/1.0\r\n: 1\r\n\r\n",
		"NATS/1.0\r\nA; 1\r\n\r\n", "NATS/1.0\r\nA: 1\r\n", "NATS/1.0\r\nA: 1\r\r\n\r\n", "HTTP/1.0\r\n\r\n", "NATS/1.0",
	} {
		f.Add([]byte(block))
	}
	f.Fuzz(func(t *testing.T, block []byte) {
		want, err := nats.DecodeHeadersMsg(block)
		h, ok := natsproto.ParseHeader(block)
		if ok != (err == nil || len(block) == 0) {
			t.Fatalf("accepted: %v, nats.go: %v", ok, err)
		}
		for _, got := range []natsproto.Header{h, natsproto.AppendFields(nil, want)} {
			if !maps.EqualFunc(got.Map(), want, slices.Equal) {
				t.Fatalf("got %q, want %q", got.Map(), want)
			}
			for name, values := range want {
				if got.Value(name) == nil || got.Get(name) != values[0] {
					t.Fatalf("%q is %q, want %q", name, got.Value(name), values[0])
				}
			}
		}
	})
}

func TestHeaderWithAndWithoutReturnCopies(t *testing.T) {
	const lines = "A: 1\r\nB: 2\r\nA: 3\r\n"
	h := natsproto.Header(lines)
	if got := h.With("A", "4").String(); got != "B: 2\r\nA: 4\r\n" {
		t.Errorf("With: %q", got)
	}
	if got := h.Without("B").String(); got != "A: 1\r\nA: 3\r\n" {
		t.Errorf("Without: %q", got)
	}
	if h.String() != lines || h.Value("a") != nil {
		t.Errorf("the original changed to %q", h)
	}
}
