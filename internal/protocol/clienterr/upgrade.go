package clienterr

import "net/http"

// UpgradeError is the HTTP response to a rejected WebSocket upgrade.
type UpgradeError struct {
	Code       int // HTTP status code
	RetryAfter int // seconds; 0 for a permanent rejection
	Text       string
}

// permanentUpgradeError returns a rejection for which a retry does not help.
func permanentUpgradeError(code int, text string) *UpgradeError {
	return &UpgradeError{Code: code, Text: text}
}

// UpgradeStarting rejects an upgrade because the server is starting.
func UpgradeStarting() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, DefaultRetryAfter, "the server is starting: try again"}
}

// UpgradeStopping rejects an upgrade because the server is stopping.
func UpgradeStopping() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, 2, "the server is stopping: try again"}
}

// UpgradeUnavailable rejects an upgrade because a required component is unavailable.
func UpgradeUnavailable() *UpgradeError {
	return &UpgradeError{http.StatusServiceUnavailable, DefaultRetryAfter, ReasonUnavailable}
}

// UpgradeOrigin rejects an upgrade from an origin that is not allowed.
func UpgradeOrigin() *UpgradeError {
	return permanentUpgradeError(http.StatusForbidden, "this origin is not allowed: add it to allowed_origins")
}

// The following errors are for invalid handshakes (RFC 6455, section 4.2.1).

// UpgradeMethod rejects a method other than GET.
func UpgradeMethod() *UpgradeError {
	return permanentUpgradeError(http.StatusMethodNotAllowed, "a WebSocket begins with GET")
}

// UpgradeProto rejects an HTTP version other than 1.1.
func UpgradeProto() *UpgradeError {
	return permanentUpgradeError(http.StatusHTTPVersionNotSupported, "a WebSocket begins with HTTP/1.1: configure the proxy to use it")
}

// UpgradeRequired rejects a request that does not ask for a WebSocket.
func UpgradeRequired() *UpgradeError {
	return permanentUpgradeError(http.StatusUpgradeRequired, "this is a WebSocket endpoint: the header Upgrade must list websocket")
}

// UpgradeConnection rejects a request whose Connection header lacks Upgrade, usually because a
// proxy removed it.
func UpgradeConnection() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Connection must list Upgrade: configure the proxy to forward it")
}

// ProxyAdvice says what a proxy must do for a WebSocket.
const ProxyAdvice = "a proxy must use HTTP/1.1 and forward the headers Upgrade and Connection, which nginx does not by default"

// ByProxy returns u for a handshake that a proxy has stripped.
func (u *UpgradeError) ByProxy() *UpgradeError {
	return permanentUpgradeError(u.Code, u.Text+" (the WebSocket handshake was stripped on the way: "+ProxyAdvice+")")
}

// UpgradeNoVersion rejects a request without Sec-WebSocket-Version.
func UpgradeNoVersion() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Sec-WebSocket-Version is missing")
}

// UpgradeVersion rejects a request for an unsupported WebSocket version.
func UpgradeVersion() *UpgradeError {
	return permanentUpgradeError(http.StatusUpgradeRequired, "the header Sec-WebSocket-Version must be 13")
}

// UpgradeKey rejects a request with a missing or invalid Sec-WebSocket-Key.
func UpgradeKey() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "the header Sec-WebSocket-Key must appear once, with 16 bytes in base64")
}

// UpgradeBody rejects an upgrade request that has a body.
func UpgradeBody() *UpgradeError {
	return permanentUpgradeError(http.StatusBadRequest, "an upgrade has no body")
}

// DefaultRetryAfter is the minimum delay, in seconds, for conditions whose end cannot be
// predicted.
const DefaultRetryAfter = 5
