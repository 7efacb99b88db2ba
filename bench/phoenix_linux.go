package bench

import (
	"bytes"
	"encoding/base64"
	"fmt"
)

// phoenixTongue speaks Phoenix Channels with the V2 serializer. It sends no heartbeats; the
// server's WebSocket pings keep the sockets open.
func phoenixProtocol(tokens map[string]string, row Row) protocol {
	return protocol{
		path: "/socket/websocket?vsn=2.0.0",
		headers: func(i int) string {
			return "Sec-WebSocket-Protocol: phoenix, base64url.bearer.phx." + base64.RawStdEncoding.EncodeToString([]byte(tokens[userOf(i)])) + "\r\n"
		},
		hello: func(i int) []byte {
			return appendMasked(nil, opText, fmt.Appendf(nil, `["1","1","status:%s","phx_join",{"categories":["engine"]}]`, conversationOf(i%row.Subjects)))
		},
		feed: func(m *socket) func([]byte) error { return textFeed(m, m.phoenixMessage) },
	}
}

// phoenixMessage handles one message. It searches instead of decoding, to leave the CPU to
// the server.
func (m *socket) phoenixMessage(text []byte) error {
	switch {
	case bytes.Contains(text, []byte(`,"status_update",`)):
		// The server adds fields after the status's own, which end with the number.
		_, rest, _ := bytes.Cut(text, []byte(`"sent":"`))
		size := sentDigits + len(numberPrefix) + numberDigits
		if len(rest) < size+len(statusSuffix) {
			return fmt.Errorf("no status in %q", text)
		}
		var status [64]byte
		return m.message(nil, append(append(status[:0], rest[:size]...), statusSuffix...))
	case bytes.Contains(text, []byte(`,"presence_`)):
	case bytes.Contains(text, []byte(`"status":"ok"`)):
		m.subscribed = true
	default:
		return fmt.Errorf("unexpected message: %s", text)
	}
	return nil
}
