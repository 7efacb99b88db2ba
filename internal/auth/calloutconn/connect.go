package calloutconn

import (
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// maxInfoFieldBytes limits the CONNECT fields that the server uses only in its monitoring
// reports.
const maxInfoFieldBytes = 256

// MaxConnectLineBytes returns the maximum length of the CONNECT line on a callout connection,
// which the server must be configured to accept. JSON encoding at most doubles a token without
// control characters; the rest is for the informational fields.
func MaxConnectLineBytes(maxTokenBytes int, external bool) int {
	const escaped = 6 // worst-case JSON size of one byte
	const rest = 3*escaped*maxInfoFieldBytes + 1024
	line := 2*maxTokenBytes + rest
	if external { // `user` lists all requested conversations
		line += session.MaxConversations * (status.MaxConversationIDBytes + 1)
	}
	return line
}

// connectLine returns the CONNECT line sent on the client's behalf, followed by a PING to
// elicit a reply.
func connectLine(login session.Login) ([]byte, error) {
	// HTML escaping could make the line longer than the client's original, and so exceed the
	// limit.
	options, err := strictjson.Encode(struct {
		Verbose   bool   `json:"verbose"`
		Pedantic  bool   `json:"pedantic"`
		AuthToken string `json:"auth_token"`
		User      string `json:"user,omitempty"`
		Name      string `json:"name,omitempty"`
		Lang      string `json:"lang,omitempty"`
		Version   string `json:"version,omitempty"`
		Protocol  int    `json:"protocol"`
	}{
		AuthToken: login.Token, User: login.User, Protocol: 1,
		Name: truncateInfoField(login.Name), Lang: truncateInfoField(login.Lang), Version: truncateInfoField(login.Version),
	})
	return fmt.Appendf(nil, "CONNECT %s\r\nPING\r\n", options), err
}

// truncateInfoField cuts an informational field to maxInfoFieldBytes.
func truncateInfoField(s string) string {
	if len(s) <= maxInfoFieldBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxInfoFieldBytes], "")
}
