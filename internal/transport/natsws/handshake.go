package natsws

import (
	"crypto/sha1"
	"encoding/base64"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/readbuf"
)

// Of the opening handshake (RFC 6455, section 4.2).
const (
	// Version is that of the protocol.
	Version    = "13"
	acceptGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	nonceBytes = 16
)

// IsUpgrade is true for a request that wants a WebSocket, as far as it says so in
// Upgrade. What else it lacks it is told by Check.
func IsUpgrade(r *http.Request) bool {
	return r.Method == http.MethodGet && headerHasToken(r.Header, "Upgrade", "websocket")
}

// Check says what is wrong with the client's half of the handshake (RFC
// 6455, section 4.2.1), or returns the key that the answer proves to have seen.
// Subprotocols and extensions that the client offers are not taken up, which is the
// server's to decide: neither is in the answer.
func Check(r *http.Request) (key string, wrong *clienterr.Upgrade) {
	switch {
	case r.Method != http.MethodGet:
		return "", clienterr.UpgradeMethod()
	case !r.ProtoAtLeast(1, 1) || r.ProtoMajor > 1:
		return "", clienterr.UpgradeProto()
	case !headerHasToken(r.Header, "Upgrade", "websocket"):
		return "", clienterr.UpgradeWanted()
	case !headerHasToken(r.Header, "Connection", "upgrade"):
		return "", clienterr.UpgradeConnection()
	case len(r.Header["Sec-Websocket-Version"]) == 0:
		return "", clienterr.UpgradeNoVersion()
	case strings.Join(r.Header["Sec-Websocket-Version"], ",") != Version:
		return "", clienterr.UpgradeVersion()
	case r.ContentLength != 0 || len(r.TransferEncoding) > 0:
		return "", clienterr.UpgradeBody()
	}
	keys := r.Header["Sec-Websocket-Key"]
	if len(keys) != 1 {
		return "", clienterr.UpgradeKey()
	}
	if nonce, err := base64.StdEncoding.DecodeString(keys[0]); err != nil || len(nonce) != nonceBytes {
		return "", clienterr.UpgradeKey()
	}
	return keys[0], nil
}

// TakeOver takes the connection of a request whose handshake is good from the HTTP
// server. What is refused has been taken from nobody: the HTTP server answers.
func TakeOver(w http.ResponseWriter) (net.Conn, *readbuf.Reader, *clienterr.Upgrade) {
	hijacker, ok := w.(http.Hijacker)
	if !ok {
		return nil, nil, clienterr.UpgradeProto()
	}
	conn, rw, err := hijacker.Hijack()
	if err != nil {
		return nil, nil, clienterr.UpgradeUnavailable()
	}
	in := readbuf.New(rw.Reader, conn) // nothing of the HTTP server's is held once CONNECT has come
	conn = httpconn.Unwrapped(conn)
	_ = conn.SetDeadline(time.Time{})
	return conn, in, nil
}

// Accept answers the handshake, whose key Check has returned, and says INFO in the same
// piece: a browser is woken once, and the network asked once.
func (s *Socket) Accept(key string) {
	info := s.endpoint.info
	b := make([]byte, 0, len(handshakeAnswer)+sha1.Size*2+len(info))
	sum := sha1.Sum([]byte(key + acceptGUID)) // as section 4.2.2 has it; it keeps no secret
	b = base64.StdEncoding.AppendEncode(append(b, handshakeAnswer...), sum[:])
	b = append(b, "\r\n\r\n"...)
	s.Outbox().Put(append(b, info...))
}

const handshakeAnswer = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "

// headerHasToken is true when one of the comma-separated values of the header
// is token, in any case (RFC 9110, section 5.6.1).
func headerHasToken(h http.Header, name, token string) bool {
	for _, line := range h.Values(name) {
		for v := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(v), token) {
				return true
			}
		}
	}
	return false
}
