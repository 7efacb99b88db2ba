package clienterr

import "net/http"

// Upgrade is the answer to a request that gets no socket.
type UpgradeError struct {
	Code       int // of HTTP
	RetryAfter int // seconds; 0 for a refusal that stands
	Text       string
}

// stands is a refusal that trying again does not help.
func permanentUpgradeError(code int, text string) *UpgradeError {
	return &UpgradeError{Code: code, Text: text}
}

// UpgradeStarting refuses because the server is not there yet.
func UpgradeStarting() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, DefaultRetryAfter, "the server is starting: try again"}
}

// UpgradeStopping refuses because the server stops.
func UpgradeStopping() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, 2, "the server is stopping: try again"}
}

// UpgradeUnavailable refuses because a part behind does not answer.
func UpgradeUnavailable() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, DefaultRetryAfter, ReasonUnavailable}
}

// UpgradeOrigin refuses a page of an origin that is not allowed.
func UpgradeOrigin() *UpgradeError {
	return permanentUpgradeError(http.StatusForbidden, "this origin is not allowed: add it to allowed_origins")
}

// What follows is for a handshake that is none (RFC 6455, section 4.2.1).

// UpgradeMethod refuses a method other than GET.
func UpgradeMethod() *UpgradeError {
	return permanentUpgradeError(http.StatusMethodNotAllowed, "a WebSocket begins with GET")
}

// UpgradeProto refuses an HTTP version by which there are no WebSockets here.
func UpgradeProto() *UpgradeError {
	return permanentUpgradeError(http.StatusHTTPVersionNotSupported, "a WebSocket begins with HTTP/1.1: configure the proxy to use it")
}

// UpgradeWanted refuses a request that asks for no WebSocket.
func UpgradeRequired() *UpgradeError {
	return permanentUpgradeError(http.StatusUpgradeRequired, "this is a WebSocket endpoint: the header Upgrade must list websocket")
}

// UpgradeConnection refuses one whose Upgrade a proxy has not passed on.
func UpgradeConnection() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Connection must list Upgrade: configure the proxy to forward it")
}

// UpgradeNoVersion refuses one that names no version of the protocol.
func UpgradeNoVersion() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Sec-WebSocket-Version is missing")
}

// UpgradeVersion refuses one that names another version.
func UpgradeVersion() *UpgradeError {
	return permanentUpgradeError(http.StatusUpgradeRequired, "the header Sec-WebSocket-Version must be 13")
}

// UpgradeKey refuses one without a key, or with one that is none.
func UpgradeKey() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Sec-WebSocket-Key must appear once, with 16 bytes in base64")
}

// UpgradeBody refuses one with a body.
func UpgradeBody() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "an upgrade has no body")
}

// RetryAfterOthers is how many seconds to wait, at least, for what ends when
// somebody else is done.
const DefaultRetryAfter = 5
