package keyguard

import (
	"bytes"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// headerRequestInfo is where nats-server names the client of a message from another account.
const headerRequestInfo = "Nats-Request-Info"

func mayBeFrom(o ingest.Origin, key keyring.Key) bool {
	switch {
	case !o.Known:
		return true
	case o.Limited != (key.Pattern() == keyring.PatternLimited):
		return false
	case !o.Limited:
		return true
	}
	user := userOf(o)
	return user == "" || user == key.Public || user == string(key.Name)
}

// userOf returns "" if the client may have added a name of its own.
func userOf(o ingest.Origin) string {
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
