package bench

import (
	"bytes"
	"fmt"
)

// tongue is how the sockets of a crowd speak with their server.
type protocol struct {
	path string // of the upgrade
	// headers, if set, returns more lines for socket i's upgrade request, each with its CRLF.
	headers func(i int) string
	// hello is what socket i says first; its answer tells that the subscription stands.
	// Nil: there is neither upgrade nor login.
	hello func(i int) []byte
	// feed returns what takes the bytes that m reads.
	feed func(m *socket) func([]byte) error
}

// natsTongue is that of NATS clients over WebSocket, with a token for each user or,
// when there are none, without.
func natsProtocol(tokens map[string]string, row Row) protocol {
	return protocol{
		path: "/",
		hello: func(i int) []byte {
			login := `"verbose":false`
			if tokens != nil {
				login = fmt.Sprintf(`"auth_token":%q`, tokens[userOf(i)])
			}
			return hello(login, row, i)
		},
		feed: natsFeed,
	}
}

// compressedTongue is natsTongue with permessage-deflate.
func compressedProtocol(tokens map[string]string, row Row) protocol {
	t, known := natsProtocol(tokens, row), inflater{}
	t.headers = func(int) string { return "Sec-WebSocket-Extensions: permessage-deflate\r\n" }
	t.feed = func(m *socket) func([]byte) error {
		s := &natsReader{frameReader{inflater: known}}
		return func(b []byte) error { return s.feed(b, m) }
	}
	return t
}

func natsFeed(m *socket) func([]byte) error {
	s := &natsReader{}
	return func(b []byte) error { return s.feed(b, m) }
}

// hello is CONNECT, SUB and PING of socket i.
func hello(fields string, row Row, i int) []byte {
	return appendMasked(nil, opBinary, fmt.Appendf(nil, "CONNECT {%s,\"protocol\":1,\"headers\":true,\"no_responders\":true,\"lang\":\"bench\",\"version\":\"1\"}\r\nSUB %s %s\r\nPING\r\n",
		fields, subjectOf(i%row.Subjects), sidOf(i)))
}

// centrifugoTongue is that of Centrifugo's clients, in JSON. Its channels are the
// conversations.
func centrifugoProtocol(tokens map[string]string, row Row) protocol {
	return protocol{
		path: centrifugoPath,
		hello: func(i int) []byte {
			return appendMasked(nil, opText, fmt.Appendf(nil, `{"id":1,"connect":{"token":%q,"name":"bench"}}`+"\n"+`{"id":2,"subscribe":{"channel":%q}}`,
				tokens[userOf(i)], conversationOf(i%row.Subjects)))
		},
		feed: centrifugoFeed,
	}
}

func centrifugoFeed(m *socket) func([]byte) error { return textFeed(m, m.centrifugoReply) }

// textFeed passes each line of each message to handle, and answers pings.
func textFeed(m *socket, handle func(line []byte) error) func([]byte) error {
	f := &frameReader{}
	return func(b []byte) error {
		return f.feed(b, func(op byte, body []byte) error {
			switch op {
			case opClose:
				return fmt.Errorf("the server closed the socket: %q", body)
			case opPing:
				return m.framePing(body)
			}
			for reply := range bytes.SplitSeq(body, []byte("\n")) {
				if err := handle(reply); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// centrifugoReply takes one line. It looks for what is in it in place of decoding
// it, so that reading takes little from who is measured.
func (m *socket) centrifugoReply(text []byte) error {
	switch {
	case len(text) == 0:
		return nil
	case string(text) == "{}": // a ping
		return m.send(opText, text)
	case bytes.HasPrefix(text, []byte(`{"push":`)):
		_, data, ok := bytes.Cut(text, []byte(`"pub":{"data":`))
		end := bytes.Index(data, []byte(statusSuffix))
		if !ok || end < 0 {
			return fmt.Errorf("no status in %q", text)
		}
		return m.message(nil, data[:end+len(statusSuffix)])
	case bytes.Contains(text, []byte(`"error":`)):
		return fmt.Errorf("server error: %s", text)
	case bytes.HasPrefix(text, []byte(`{"id":2,`)):
		m.subscribed = true
	}
	return nil
}
