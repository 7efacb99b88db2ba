package websocket_test

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/testutil/wstest"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

func TestNegotiation(t *testing.T) {
	const accepted = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"
	response := func(compression bool, offers string) string {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", "websocket")
		r.Header.Set("Sec-WebSocket-Version", "13")
		r.Header.Set("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
		r.Header["Sec-Websocket-Extensions"] = strings.Split(offers, "\n")
		hs, rejection := websocket.Check(r, compression)
		if rejection != nil {
			t.Fatalf("%q: refused with %d", offers, rejection.Code)
		}
		_, value, _ := strings.Cut(string(hs.AppendResponse(nil)), "Sec-WebSocket-Extensions: ")
		return strings.TrimSpace(value)
	}
	for _, tt := range []struct{ offers, want string }{
		{"", ""},
		{"permessage-deflate", accepted},
		{"permessage-deflate; client_max_window_bits", accepted},
		{`Permessage-Deflate ; client_max_window_bits = "9"`, accepted},
		{"permessage-deflate; client_no_context_takeover; server_no_context_takeover", accepted},
		{"permessage-deflate; server_max_window_bits=15", accepted + "; server_max_window_bits=15"},
		{"permessage-deflate; server_max_window_bits=10", ""},
		{"permessage-deflate; server_max_window_bits=10, permessage-deflate", accepted},
		{"x-webkit-deflate-frame\npermessage-deflate", accepted},
		{"x-webkit-deflate-frame", ""},
		{"permessage-deflate; server_max_window_bits", ""},
		{"permessage-deflate; client_max_window_bits=7", ""},
		{"permessage-deflate; client_max_window_bits=16", ""},
		{"permessage-deflate; client_max_window_bits=09", ""},
		{"permessage-deflate; client_max_window_bits; client_max_window_bits", ""},
		{"permessage-deflate; server_no_context_takeover=1", ""},
		{"permessage-deflate; unknown", ""},
	} {
		if got := response(true, tt.offers); got != tt.want {
			t.Errorf("%q: got %q, want %q", tt.offers, got, tt.want)
		}
		if got := response(false, tt.offers); got != "" {
			t.Errorf("%q without compression: got %q", tt.offers, got)
		}
	}
}

func TestSmallOrIncompressibleDataIsNotDeflated(t *testing.T) {
	noise := make([]byte, 4096)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for name, data := range map[string][]byte{"small": make([]byte, websocket.MinDeflateBytes-1), "noise": noise} {
		if body := websocket.AppendDeflated(nil, data); len(body) > 0 {
			t.Errorf("%s: %d bytes became %d", name, len(data), len(body))
		}
	}
}

// The test inflates with compress/flate, independently of this package's decoder.
func TestDeflatedBodyIsSharedBetweenPrefixes(t *testing.T) {
	content := strings.Repeat("Processing the query. ", 100)
	body := websocket.AppendDeflated(nil, []byte(content[:7]), []byte(content[7:]))
	for _, prefix := range []string{"", "MSG a 1 2200\r\n", content, strings.Repeat("p", 1<<16+1)} {
		f, err := wstest.ReadFrame(bytes.NewReader(websocket.AppendDeflatedFrame(nil, ws.OpText, []byte(prefix), body)))
		if err != nil || !f.Header.Fin || f.Header.Rsv != ws.Rsv(true, false, false) || f.Header.OpCode != ws.OpText {
			t.Fatalf("%+v, %v", f.Header, err)
		}
		got, err := io.ReadAll(flate.NewReader(strings.NewReader(string(f.Payload) + "\x00\x00\xff\xff\x01\x00\x00\xff\xff")))
		if err != nil || string(got) != prefix+content {
			t.Errorf("prefix of %d bytes: got %d bytes, %v", len(prefix), len(got), err)
		}
	}
}

// examples are the encodings of "Hello" from RFC 7692, section 7.2.3.
var examples = map[string]string{
	"one block":    "\xf2\x48\xcd\xc9\xc9\x07\x00",
	"stored block": "\x00\x05\x00\xfa\xffHello\x00",
	"final block":  "\xf3\x48\xcd\xc9\xc9\x07\x00\x00",
	"two blocks":   "\xf2\x48\x05\x00\x00\x00\xff\xff\xca\xc9\xc9\x07\x00",
}

func TestInflate(t *testing.T) {
	for name, message := range examples {
		if got, err := websocket.Inflate([]byte(message), 5); err != nil || string(got) != "Hello" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
		if _, err := websocket.Inflate([]byte(message), 4); err == nil || websocket.ClosingFor(err).Code != ws.StatusMessageTooBig {
			t.Errorf("%s, one byte too large: got %v", name, err)
		}
	}
	final := strings.TrimSuffix(examples["final block"], "\x00")
	if got, err := websocket.Inflate([]byte(final+examples["one block"]), 100); err != nil || string(got) != "HelloHello" {
		t.Errorf("data after a final block: got %q, %v", got, err)
	}
	for name, message := range map[string]string{"reserved block type": "\x07", "many final blocks": strings.Repeat(final, 100)} {
		if _, err := websocket.Inflate([]byte(message), 1000); err == nil || websocket.ClosingFor(err).Code != ws.StatusProtocolError {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// FuzzInflate checks that any input is rejected or stays within the limit, and that compressed
// data round-trips.
func FuzzInflate(f *testing.F) {
	for _, message := range examples {
		f.Add([]byte(message))
	}
	f.Add(websocket.AppendDeflated(nil, make([]byte, 1<<20)))
	f.Fuzz(func(t *testing.T, in []byte) {
		const maxBytes = 1000
		got, err := websocket.Inflate(bytes.Clone(in), maxBytes)
		if len(got) > maxBytes || err != nil && websocket.ClosingFor(err).ErrorCode == "" {
			t.Fatalf("%d bytes, %v", len(got), err)
		}
		content := bytes.Repeat(in, 64)
		if body := websocket.AppendDeflated(nil, content); len(body) > 0 {
			if got, err := websocket.Inflate(body, len(content)); err != nil || !bytes.Equal(got, content) {
				t.Fatalf("%d bytes came back as %d, %v", len(content), len(got), err)
			}
		}
	})
}
