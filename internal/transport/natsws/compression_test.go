package natsws_test

import (
	"bytes"
	"compress/flate"
	"io"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/wstest"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// deflated compresses a message as a client would.
func deflated(content string) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestSpeed)
	_, _ = io.WriteString(w, content)
	_ = w.Flush()
	return out.Bytes()[:out.Len()-4]
}

func masked(b0 byte, body []byte) []byte { return frame(b0, true, uint64(len(body)), body) }

// readCompressed is like readFrames for a socket that has negotiated compression.
func readCompressed(e *natsws.Endpoint, chunks ...[]byte) clienterr.CloseReason {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "websocket")
	r.Header.Set("Sec-WebSocket-Version", "13")
	r.Header.Set("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
	r.Header.Set("Sec-WebSocket-Extensions", "permessage-deflate")
	hs, _ := websocket.Check(r, true)
	conn := &scriptedConn{chunks: chunks}
	return e.NewSocket(conn, websocket.NewReadBuffer(nil, conn), hs, netip.AddrPort{}, noSlot{}, "").ReadAll()
}

func TestCompressedInput(t *testing.T) {
	e := newEndpoint(t, fakeAuthorizer{})
	const maxSize = 2 * (4096 + 65536)
	login := masked(0xC2, deflated("CONNECT {\"auth_token\":\"token\"}\r\n"))
	hello := deflated("HELLO\r\n") // the protocol error proves that it was inflated
	const violation = "NATS protocol violation"
	const misplaced = "only the first frame of a data message may set RSV1"
	for _, tt := range []struct {
		name string
		in   [][]byte
		code ws.StatusCode
		why  string
	}{
		{"whole", [][]byte{login, masked(0xC1, hello)}, 1008, violation},
		{"in fragments around a ping", [][]byte{login, masked(0x42, hello[:3]), masked(0x89, nil), masked(0x00, nil), masked(0x80, hello[3:])}, 1008, violation},
		{"plain after compressed", [][]byte{login, masked(0x82, []byte("HELLO\r\n"))}, 1008, violation},
		{"an operation spanning a plain and a compressed message", [][]byte{login, masked(0x82, []byte("PI")), masked(0xC2, deflated("NG\r\n"))}, 1000, ""},
		{"empty", [][]byte{login, masked(0xC2, nil), masked(0xC2, []byte{0})}, 1000, ""},
		{"RSV1 on a continuation", [][]byte{masked(0x42, hello[:3]), masked(0xC0, hello[3:])}, 1002, misplaced},
		{"RSV1 on a ping", [][]byte{masked(0xC9, nil)}, 1002, misplaced},
		{"RSV2", [][]byte{masked(0xE2, hello)}, 1002, "frame uses an extension that was not negotiated"},
		{"corrupt", [][]byte{masked(0xC2, []byte{7})}, 1002, "compressed message cannot be inflated"},
		{"a text that inflates to invalid UTF-8", [][]byte{masked(0xC1, deflated("CONNECT \xff"))}, 1007, "a text that is not UTF-8"},
		{"a text that ends inside a character", [][]byte{masked(0xC1, deflated("CONNECT \xe2\x82"))}, 1007, "a text that is not UTF-8"},
		{"the largest", [][]byte{login, masked(0xC2, deflated("HELLO\r\n"+strings.Repeat(" ", maxSize-7)))}, 1008, violation},
		{"one byte more", [][]byte{login, masked(0xC2, deflated("HELLO\r\n"+strings.Repeat(" ", maxSize-6)))}, 1009, "too large"},
		{"a bomb", [][]byte{login, masked(0xC2, deflated(strings.Repeat("\x00", 16<<20)))}, 1009, "too large"},
		{"too long, rejected before the payload", [][]byte{login, frame(0xC2, true, maxSize+1, nil)}, 1009, "too large"},
		{"too long in fragments", [][]byte{login, masked(0x42, make([]byte, maxSize)), frame(0x00, true, 1, nil)}, 1009, "too large"},
		{"too long before the login", [][]byte{frame(0xC2, true, maxSize/4+1, nil)}, 1009, "too large"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if end := readCompressed(e, slices.Concat(tt.in...)); end.Code != tt.code || end.Reason != tt.why {
				t.Fatalf("got %d %q, want %d %q", end.Code, end.Reason, tt.code, tt.why)
			}
		})
	}
}

// FuzzCompressedFrames checks that no input causes a panic, and that splitting the input does
// not change the result.
func FuzzCompressedFrames(f *testing.F) {
	e := newEndpoint(f, fakeAuthorizer{})
	connect := deflated("CONNECT {}\r\n")
	f.Add(masked(0xC1, connect), 3)
	f.Add(append(masked(0x42, connect[:4]), masked(0x80, connect[4:])...), 11)
	f.Fuzz(func(t *testing.T, in []byte, cut int) {
		cut = min(max(cut, 0), len(in))
		whole, parts := readCompressed(e, bytes.Clone(in)), readCompressed(e, bytes.Clone(in[:cut]), bytes.Clone(in[cut:]))
		if whole.Code != parts.Code || whole.Reason != parts.Reason || whole.Err != parts.Err {
			t.Fatalf("cut at %d: %+v, whole: %+v", cut, parts, whole)
		}
	})
}

func TestStatusIsCompressedOnceForAllSIDs(t *testing.T) {
	m := &fanout.Message{Subject: "status.c1.engine", Header: []byte("Nats-Sequence: 7\r\n"), Data: bytes.Repeat([]byte("step "), 400)}
	const sids = 40 // more than the encodings that a message caches
	var want [sids][]byte
	for i := range sids {
		plain, err := wstest.ReadFrame(bytes.NewReader(natsws.Shared(m, strconv.Itoa(i), false)))
		testkit.Must(t, err)
		want[i] = plain.Payload
	}
	for i := range sids {
		f, err := wstest.ReadFrame(bytes.NewReader(natsws.Shared(m, strconv.Itoa(i), true)))
		testkit.Must(t, err)
		got, err := io.ReadAll(flate.NewReader(strings.NewReader(string(f.Payload) + "\x00\x00\xff\xff\x01\x00\x00\xff\xff")))
		testkit.Must(t, err)
		if !f.Header.Rsv1() || len(f.Payload) > len(m.Data)/4 || !bytes.Equal(got, want[i]) {
			t.Fatalf("sid %d: %d bytes that inflate to %q", i, len(f.Payload), got)
		}
		clear(m.Data) // a second compression would now differ
	}
}
