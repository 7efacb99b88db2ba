package keyguard

import (
	"bytes"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// headerRequestInfo is where nats-server names the client of a message from another account.
const headerRequestInfo = "Nats-Request-Info"

// Origin is what nats-server guarantees about the sender of a message. The reply subject is not part
// of it, because a client may name any inbox. The zero value matches every key.
type Origin struct {
	// Known means that Limited tells whether the key is limited to some conversations.
	Known, Limited bool
	// Header is the header block of a limited key's message.
	Header []byte
}

func (o Origin) mayBe(key keyring.Key) bool {
	switch {
	case !o.Known:
		return true
	case o.Limited != (key.Pattern() == keyring.PatternLimited):
		return false
	case !o.Limited:
		return true
	}
	user := o.user()
	return user == "" || user == key.Public || user == string(key.Name)
}

// user returns "" if the client may have added a name of its own.
func (o Origin) user() string {
	header, ok := natsproto.ParseHeader(o.Header)
	if !ok || bytes.Count(o.Header, []byte(headerRequestInfo)) != 1 {
		return ""
	}
	var client struct{ User string }
	for name, value := range header.All() {
		if string(name) == headerRequestInfo && json.Unmarshal(value, &client) == nil {
			return client.User
		}
	}
	return ""
}
