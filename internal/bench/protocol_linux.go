package bench

import (
	"bytes"
	"encoding/base64"
	"fmt"
)

const centrifugoPath = "/connection/websocket"

// socketSpec describes a server and the sockets to open on it. It is sent to the client process
// as JSON.
type socketSpec struct {
	Server  string // the name of the server, which selects the protocol
	Address string
	Row     Row
	Tokens  []string // by user number; nil if the server has no login
}

// handshake is what a socket sends before it receives statuses.
type handshake struct {
	path, headers string // of the upgrade request
	hello         []byte // frame that logs in and subscribes; nil skips the whole handshake
}

// protocol returns the handshake and the parser for s, which is socket number i.
func (spec socketSpec) protocol(s *socket, i int) (handshake, parser) {
	subject := i % spec.Row.Subjects
	token := ""
	login := `"verbose":false`
	if spec.Tokens != nil {
		token = spec.Tokens[i/maxPerUser]
		login = fmt.Sprintf(`"auth_token":%q`, token)
	}
	natsHello := appendMasked(nil, opBinary, fmt.Appendf(connectLine(login), "SUB %s %s\r\nPING\r\n", subjectOf(subject), sidOf(i)))
	switch spec.Server {
	case Floor:
		return handshake{}, natsParser(s, nil)
	case Compressed:
		return handshake{"/", "Sec-WebSocket-Extensions: permessage-deflate\r\n", natsHello}, natsParser(s, s.set.inflater)
	case Centrifugo:
		return handshake{centrifugoPath, "", appendMasked(nil, opText, centrifugoHello(token, subject, ""))}, lineParser(s, s.centrifugoReply)
	case Phoenix: // V2 serializer, without heartbeats: the server's WebSocket pings keep the socket open
		headers := "Sec-WebSocket-Protocol: phoenix, base64url.bearer.phx." + base64.RawStdEncoding.EncodeToString([]byte(token)) + "\r\n"
		join := fmt.Appendf(nil, `["1","1","status:%s","phx_join",{"categories":["engine"]}]`, conversationOf(subject))
		return handshake{"/socket/websocket?vsn=2.0.0", headers, appendMasked(nil, opText, join)}, lineParser(s, s.phoenixMessage)
	}
	return handshake{"/", "", natsHello}, natsParser(s, nil)
}

// connectLine returns a NATS CONNECT operation that starts with the given JSON fields.
func connectLine(fields string) []byte {
	return fmt.Appendf(nil, `CONNECT {%s,"protocol":1,"headers":true,"no_responders":true,"lang":"bench","version":"1"}`+"\r\n", fields)
}

// centrifugoHello returns the commands that log in and subscribe to the channel of a
// conversation. fields is empty, or more JSON fields for the subscription after a comma.
func centrifugoHello(token string, conversation int, fields string) []byte {
	return fmt.Appendf(nil, `{"id":1,"connect":{"token":%q,"name":"bench"}}`+"\n"+`{"id":2,"subscribe":{"channel":%q%s}}`, token, conversationOf(conversation), fields)
}

// centrifugoReply handles one line of Centrifugo's JSON protocol. It searches the text instead
// of decoding it, to leave the CPU to the server.
func (s *socket) centrifugoReply(text []byte) error {
	switch {
	case string(text) == "{}": // a ping
		return s.send(opText, text)
	case bytes.HasPrefix(text, []byte(`{"push":`)):
		_, data, ok := bytes.Cut(text, []byte(`"pub":{"data":`))
		end := bytes.Index(data, []byte(statusSuffix))
		if !ok || end < 0 {
			return fmt.Errorf("no status in %q", text)
		}
		return s.message(nil, data[:end+len(statusSuffix)])
	case bytes.Contains(text, []byte(`"error":`)):
		return fmt.Errorf("server error: %s", text)
	case bytes.HasPrefix(text, []byte(`{"id":2,`)):
		s.subscribed = true
	}
	return nil
}

// phoenixMessage handles one Phoenix Channels message. Like centrifugoReply, it does not decode.
func (s *socket) phoenixMessage(text []byte) error {
	switch {
	case bytes.Contains(text, []byte(`,"status_update",`)):
		// The server adds fields after the status's own, which end with the number.
		_, rest, _ := bytes.Cut(text, []byte(`"sent":"`))
		size := sentDigits + len(numberPrefix) + numberDigits
		if len(rest) < size+len(statusSuffix) {
			return fmt.Errorf("no status in %q", text)
		}
		var status [64]byte
		return s.message(nil, append(append(status[:0], rest[:size]...), statusSuffix...))
	case bytes.Contains(text, []byte(`,"presence_`)):
	case bytes.Contains(text, []byte(`"status":"ok"`)):
		s.subscribed = true
	default:
		return fmt.Errorf("unexpected message: %s", text)
	}
	return nil
}
