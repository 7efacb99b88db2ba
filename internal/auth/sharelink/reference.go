package sharelink

import (
	"encoding/base64"
	"regexp"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// A URL may be cut, or be percent-encoded inside another one, as mail filters do.
var (
	idForm           = regexp.MustCompile(`^[A-Z2-7]{32}$`)
	claimsForm       = regexp.MustCompile(regexp.QuoteMeta(tokenPrefix) + `([\w-]+)`)
	subjectForm      = regexp.MustCompile(`"sub":"([^"]+)"`)
	conversationForm = regexp.MustCompile(`(?:[#&]|%23|%26)conversation(?:=|%3[Dd])([\w-]+)`)
)

// ParseReference returns the id in a link's URL, token, user or id. Only a URL names the conversation.
// Nothing is verified.
func ParseReference(text string) (id string, c status.ConversationID, ok bool) {
	id = strings.TrimSpace(text)
	if encoded := claimsForm.FindStringSubmatch(text); encoded != nil {
		claims, _ := base64.RawURLEncoding.DecodeString(encoded[1]) // its beginning is enough
		if subject := subjectForm.FindSubmatch(claims); subject != nil {
			id = string(subject[1])
		}
	}
	if named, isUser := credential.LinkOf(status.UserID(id)); isUser {
		id = named
	}
	if id = strings.ToUpper(id); !idForm.MatchString(id) {
		return "", "", false
	}
	if named := conversationForm.FindStringSubmatch(text); named != nil {
		c = status.ConversationID(named[1])
	}
	return id, c, true
}
