package natsws_test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"unicode/utf8"

	"github.com/gobwas/ws"
)

// frame builds a client frame with full control over the header bits.
func frame(b0 byte, masked bool, length uint64, body []byte) []byte {
	out := []byte{b0}
	bit := byte(0)
	if masked {
		bit = 0x80
	}
	switch {
	case length < 126:
		out = append(out, bit|byte(length))
	case length < 1<<16:
		out = binary.BigEndian.AppendUint16(append(out, bit|126), uint16(length))
	default:
		out = binary.BigEndian.AppendUint64(append(out, bit|127), length)
	}
	if masked {
		mask := [4]byte{1, 2, 3, 4}
		body = bytes.Clone(body)
		ws.Cipher(body, mask, 0)
		out = append(out, mask[:]...)
	}
	return append(out, body...)
}

// closeFrame builds a client close frame.
func closeFrame(code uint16, reason string) []byte {
	body := append(binary.BigEndian.AppendUint16(nil, code), reason...)
	return frame(0x88, true, uint64(len(body)), body)
}

func TestInvalidFrames(t *testing.T) {
	e := newEndpoint(t, fakeAuthorizer{})
	ping, partial := []byte("PING\r\n"), []byte("CONNEC")
	tests := []struct {
		name string
		in   []byte
		code uint16
		why  string
	}{
		{"not masked", frame(0x82, false, 6, ping), 1002, "frame is not masked"},
		{"an extension", frame(0xC2, true, 6, ping), 1002, "frame uses an extension that was not negotiated"},
		{"an unknown opcode", frame(0x83, true, 6, ping), 1002, "unknown opcode 3"},
		{"a ping of 126 bytes", frame(0x89, true, 126, make([]byte, 126)), 1002, "control frame is too long or fragmented"},
		{"a fragmented ping", frame(0x09, true, 6, ping), 1002, "control frame is too long or fragmented"},
		{"a continuation without a first frame", frame(0x80, true, 6, ping), 1002, "new message inside a fragmented message"},
		{"a message inside another", append(frame(0x02, true, 2, partial[:2]), frame(0x82, true, 4, partial[2:])...), 1002, "new message inside a fragmented message"},
		{"a length beyond 63 bits", frame(0x82, true, 1<<63, nil), 1002, "frame length has the highest bit set"},
		{"a close", frame(0x88, true, 2, []byte{3, 232}), 1000, ""},
		{"a close without a code", frame(0x88, true, 0, nil), 1000, ""},
		{"a close with a reason", closeFrame(1001, "going, élan"), 1000, ""},
		{"an application close code", closeFrame(4999, ""), 1000, ""},
		{"a truncated close code", frame(0x88, true, 1, []byte{3}), 1002, "close frame has a truncated close code"},
		{"a close code below the valid range", closeFrame(999, ""), 1002, "close code 999 is not allowed"},
		{"reserved close code 1004", closeFrame(1004, ""), 1002, "close code 1004 is not allowed"},
		{"reserved close code 1005", closeFrame(1005, ""), 1002, "close code 1005 is not allowed"},
		{"reserved close code 1006", closeFrame(1006, ""), 1002, "close code 1006 is not allowed"},
		{"reserved close code 1015", closeFrame(1015, ""), 1002, "close code 1015 is not allowed"},
		{"an unassigned close code", closeFrame(2999, ""), 1002, "close code 2999 is not allowed"},
		{"a close code above the valid range", closeFrame(5000, ""), 1002, "close code 5000 is not allowed"},
		{"a close whose reason is not UTF-8", closeFrame(1000, "caf\xe9"), 1007, "a text that is not UTF-8"},
		{"a text that is not UTF-8", frame(0x81, true, 11, []byte("CONNECT \xff\r\n")), 1007, "a text that is not UTF-8"},
		{"a text that ends inside a character", frame(0x81, true, 10, []byte("CONNECT \xe2\x82")), 1007, "a text that is not UTF-8"},
		{"a character split across frames", append(frame(0x01, true, 10, []byte("CONNECT \xe2\x82")), frame(0x80, true, 3, []byte("\xac\r\n"))...), 1008, "authorization violation"},
		{"bytes that are not UTF-8 in a binary frame", frame(0x82, true, 11, []byte("CONNECT \xff\r\n")), 1008, "authorization violation"},
		{"an oversized frame without its payload", frame(0x82, true, 100*(4096+65536)+1, nil), 1009, "too large"},
		{"the largest encodable length", frame(0x81, true, 1<<63-1, nil), 1009, "too large"},
		{"a frame of the maximum size", frame(0x82, true, 100*(4096+65536), nil), 1000, ""},
		{"a truncated frame", frame(0x82, true, 100, partial)[:9], 1000, ""},
		{"a fragmented operation before CONNECT", append(frame(0x02, true, 2, ping[:2]), frame(0x80, true, 4, ping[2:])...), 1008, "authorization violation"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, code, reason := readFrames(e, tt.in)
			if code != tt.code || reason != tt.why {
				t.Fatalf("got %d %q, want %d %q", code, reason, tt.code, tt.why)
			}
		})
	}
}

// FuzzFrames checks that no input causes a panic, that splitting the input does not change the
// result, and that the resulting code and reason are valid in a close frame.
func FuzzFrames(f *testing.F) {
	e := newEndpoint(f, fakeAuthorizer{})
	for _, seed := range [][]byte{
		frame(0x82, true, 6, []byte("PING\r\n")),
		frame(0x89, true, 2, []byte("hi")),
		append(frame(0x02, true, 8, []byte("CONNECT ")), frame(0x80, true, 4, []byte("{}\r\n"))...),
		frame(0x82, true, 300, bytes.Repeat([]byte("x"), 300)),
		frame(0x88, true, 0, nil),
		{0x82, 0xff, 0, 0, 0, 0},
		frame(0x82, true, 1<<40, nil),
		closeFrame(1000, "bye"),
		closeFrame(1006, ""),
		closeFrame(1000, "caf\xe9"),
		frame(0x81, true, 11, []byte("CONNECT \xff\r\n")),
		frame(0x81, true, 15, []byte("CONNECT €\xe2\x82\r\n")),
		append(frame(0x01, true, 10, []byte("CONNECT \xe2\x82")), frame(0x80, true, 3, []byte("\xac\r\n"))...),
	} {
		f.Add(seed, 3)
	}
	f.Fuzz(func(t *testing.T, in []byte, cut int) {
		wholeErr, wholeCode, wholeReason := readFrames(e, bytes.Clone(in))
		cut = min(max(cut, 0), len(in))
		err, code, reason := readFrames(e, bytes.Clone(in[:cut]), bytes.Clone(in[cut:]))
		if err != wholeErr || code != wholeCode || reason != wholeReason {
			t.Fatalf("cut at %d: %q %d %q, whole: %q %d %q", cut, err, code, reason, wholeErr, wholeCode, wholeReason)
		}
		if response := closeFrame(code, reason); len(response) > 125+6 || !utf8.ValidString(reason) {
			t.Fatalf("%d %q is not a valid close frame", code, reason)
		}
		if _, replyCode, _ := readFrames(e, closeFrame(code, reason)); replyCode != 1000 {
			t.Fatalf("our own close frame %d %q is rejected with %d", code, reason, replyCode)
		}
	})
}
