package websocket

import (
	"net/http"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// deflateResponse accepts permessage-deflate. Without context takeover in either direction,
// a connection keeps no compression state, and one compressed message suits all of them.
const deflateResponse = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"

// fullWindow is the only window that the server compresses with: 32 KiB.
const fullWindow = "15"

// negotiate returns the response to the first offer of permessage-deflate that can be
// honoured (RFC 7692, section 7.1), or "" if there is none.
func negotiate(h http.Header) string {
	for _, offer := range httpapi.HeaderList(h, "Sec-WebSocket-Extensions") {
		if response := acceptOffer(offer); response != "" {
			return response
		}
	}
	return ""
}

// acceptOffer returns the response to one extension offer, or "" to decline it. A value is a
// token even when quoted (RFC 6455, section 9.1), so it contains no separator.
func acceptOffer(offer string) string {
	parts := strings.Split(strings.ToLower(offer), ";")
	if strings.TrimSpace(parts[0]) != "permessage-deflate" {
		return ""
	}
	response := deflateResponse
	var seen []string
	for _, part := range parts[1:] {
		name, value, hasValue := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		value = unquote(strings.TrimSpace(value))
		valid := false
		switch name {
		case "server_no_context_takeover", "client_no_context_takeover":
			valid = !hasValue
		case "client_max_window_bits": // any window size can be inflated, so none is requested
			valid = !hasValue || slices.Contains([]string{"8", "9", "10", "11", "12", "13", "14", fullWindow}, value)
		case "server_max_window_bits":
			valid = value == fullWindow
			response += "; server_max_window_bits=" + fullWindow
		}
		if !valid || slices.Contains(seen, name) {
			return ""
		}
		seen = append(seen, name)
	}
	return response
}

func unquote(s string) string {
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return s[1 : len(s)-1]
	}
	return s
}
