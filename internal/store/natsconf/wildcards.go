package natsconf

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// extendLastWildcards lets a user who may subscribe to status.<conversation>.* or presence.* also write
// ">" for that last token, as the gateway's clients can. Released programs do, and nats-server
// accepts it only if a permission ends in ">" too. Named keys inherit the result.
func extendLastWildcards(o *server.Options) {
	for _, u := range o.Users {
		u.Permissions = withFullWildcards(u.Permissions)
	}
	for _, u := range o.Nkeys {
		u.Permissions = withFullWildcards(u.Permissions)
	}
}

// withFullWildcards does not modify p, which the users of an account may share.
func withFullWildcards(p *server.Permissions) *server.Permissions {
	if p == nil || p.Subscribe == nil {
		return p
	}
	all := *p
	all.Subscribe = &server.SubjectPermission{
		Allow: addFullWildcards(p.Subscribe.Allow),
		Deny:  addFullWildcards(p.Subscribe.Deny),
	}
	return &all
}

// addFullWildcards takes entries that are a subject, optionally followed by a queue group.
func addFullWildcards(entries []string) []string {
	all := slices.Clone(entries)
	for _, entry := range entries {
		words := strings.Fields(entry)
		if len(words) == 0 || !endsInWildcardOfOurs(words[0]) {
			continue
		}
		words[0] = strings.TrimSuffix(words[0], "*") + ">"
		all = append(all, strings.Join(words, " "))
	}
	return all
}

// endsInWildcardOfOurs is false for an operator's own subjects, below which ">" could match messages
// that the permission is meant to hide.
func endsInWildcardOfOurs(subject string) bool {
	tokens := strings.Split(subject, ".")
	isAllCategories := len(tokens) == 3 && tokens[0] == "status" && tokens[2] == "*"
	return isAllCategories || subject == "presence.*"
}
