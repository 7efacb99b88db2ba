package websocket

import (
	"crypto/sha1"
	"encoding/base64"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// Constants of the opening handshake (RFC 6455, section 4.2).
const (
	// Version is the supported WebSocket protocol version.
	Version    = "13"
	acceptGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	nonceBytes = 16
)

// IsUpgrade reports whether the request's Upgrade header asks for a WebSocket. Check validates
// the rest of the handshake.
func IsUpgrade(r *http.Request) bool {
	return r.Method == http.MethodGet && headerHasToken(r.Header, "Upgrade", "websocket")
}

// IsStripped reports whether a client began a handshake, and a proxy then removed the hop-by-hop
// headers or changed the HTTP version. Check rejects such a request.
func IsStripped(r *http.Request) bool {
	began := r.Header["Sec-Websocket-Key"] != nil || r.Header["Sec-Websocket-Version"] != nil || r.Header.Get("Sec-Fetch-Mode") == "websocket"
	return began && r.Method == http.MethodGet && checkHop(r) != nil
}

// checkHop validates what each proxy on the way must set again.
func checkHop(r *http.Request) *clienterr.UpgradeError {
	switch {
	case !r.ProtoAtLeast(1, 1) || r.ProtoMajor > 1:
		return clienterr.UpgradeProto()
	case !headerHasToken(r.Header, "Upgrade", "websocket"):
		return clienterr.UpgradeRequired()
	case !headerHasToken(r.Header, "Connection", "upgrade"):
		return clienterr.UpgradeConnection()
	}
	return nil
}

// Handshake holds the server's response to a valid upgrade request.
type Handshake struct {
	Key         string // the client's Sec-WebSocket-Key
	Subprotocol string // one of Subprotocols, set by the transport; "" for none
	extensions  string // the response to an offer of compression; "" for none
}

// Check validates the client's half of the handshake (RFC 6455, section 4.2.1). With
// compression it accepts permessage-deflate, if the client offers it.
func Check(r *http.Request, compression bool) (Handshake, *clienterr.UpgradeError) {
	switch rejection := checkHop(r); {
	case r.Method != http.MethodGet:
		return Handshake{}, clienterr.UpgradeMethod()
	case rejection != nil && IsStripped(r):
		return Handshake{}, rejection.ByProxy()
	case rejection != nil:
		return Handshake{}, rejection
	case len(r.Header["Sec-Websocket-Version"]) == 0:
		return Handshake{}, clienterr.UpgradeNoVersion()
	case strings.Join(r.Header["Sec-Websocket-Version"], ",") != Version:
		return Handshake{}, clienterr.UpgradeVersion()
	case r.ContentLength != 0 || len(r.TransferEncoding) > 0:
		return Handshake{}, clienterr.UpgradeBody()
	}
	keys := r.Header["Sec-Websocket-Key"]
	if len(keys) != 1 {
		return Handshake{}, clienterr.UpgradeKey()
	}
	if nonce, err := base64.StdEncoding.DecodeString(keys[0]); err != nil || len(nonce) != nonceBytes {
		return Handshake{}, clienterr.UpgradeKey()
	}
	hs := Handshake{Key: keys[0]}
	if compression {
		hs.extensions = negotiate(r.Header)
	}
	return hs, nil
}

// Hijack takes over the connection of a valid upgrade request from the HTTP server. On failure,
// the HTTP server still owns the connection and can send the error.
func Hijack(w http.ResponseWriter) (net.Conn, *ReadBuffer, *clienterr.UpgradeError) {
	hijacker, ok := w.(http.Hijacker)
	if !ok {
		return nil, nil, clienterr.UpgradeProto()
	}
	conn, rw, err := hijacker.Hijack()
	if err != nil {
		return nil, nil, clienterr.UpgradeUnavailable()
	}
	in := NewReadBuffer(rw.Reader, conn) // drops the HTTP server's buffer after the first read
	conn = httpconn.Unwrap(conn)
	_ = conn.SetDeadline(time.Time{})
	return conn, in, nil
}

// Subprotocols returns the subprotocols that the client offers, in order.
func Subprotocols(r *http.Request) []string {
	return httpapi.HeaderList(r.Header, "Sec-WebSocket-Protocol")
}

// AppendResponse appends the 101 response that completes the handshake.
func (h Handshake) AppendResponse(dst []byte) []byte {
	sum := sha1.Sum([]byte(h.Key + acceptGUID)) // required by section 4.2.2; not used for security
	dst = base64.StdEncoding.AppendEncode(append(dst, responsePrefix...), sum[:])
	if h.Subprotocol != "" {
		dst = append(append(dst, "\r\nSec-WebSocket-Protocol: "...), h.Subprotocol...)
	}
	if h.extensions != "" {
		dst = append(append(dst, "\r\nSec-WebSocket-Extensions: "...), h.extensions...)
	}
	return append(dst, "\r\n\r\n"...)
}

const responsePrefix = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "

// headerHasToken reports whether the header's comma-separated values include token, ignoring
// case (RFC 9110, section 5.6.1).
func headerHasToken(h http.Header, name, token string) bool {
	return slices.ContainsFunc(httpapi.HeaderList(h, name), func(v string) bool { return strings.EqualFold(v, token) })
}
