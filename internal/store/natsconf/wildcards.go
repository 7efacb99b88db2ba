package natsconf

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// nodePresence is where the nodes of a cluster exchange their clients' presence.
const nodePresence = "presence.node.*"

// extendLastWildcards lets a user who may subscribe to status.<conversation>.* or presence.* also write
// ">" for that last token, as the gateway's clients can. nats-server
// accepts it only if a permission ends in ">" too. Named keys inherit the result.
func extendLastWildcards(o *server.Options, raw *conffile.Node) {
	for _, u := range o.Users {
		if hasStatuses(u.Account, raw) {
			u.Permissions = withFullWildcards(u.Permissions)
		}
	}
	for _, u := range o.Nkeys {
		if hasStatuses(u.Account, raw) {
			u.Permissions = withFullWildcards(u.Permissions)
		}
	}
}

// hasStatuses reports whether an account is STATUS or imports a stream from it. In other accounts,
// the same subjects are the operator's own, and ">" could match what a permission is meant to hide.
func hasStatuses(account *server.Account, raw *conffile.Node) bool {
	if account == nil {
		return false
	}
	isFromStatus := func(i *conffile.Node) bool { return i.Get("stream", "account").Text() == AccountStatus }
	return account.Name == AccountStatus || slices.ContainsFunc(raw.Get("accounts", account.Name, "imports").List(), isFromStatus)
}

// withFullWildcards does not modify p, which the users of an account may share.
func withFullWildcards(p *server.Permissions) *server.Permissions {
	if p == nil || p.Subscribe == nil {
		return p
	}
	subscribe := server.SubjectPermission{
		Allow: addFullWildcards(p.Subscribe.Allow),
		Deny:  addFullWildcards(p.Subscribe.Deny),
	}
	if allowsNodePresence(subscribe.Allow) && !allowsNodePresence(p.Subscribe.Allow) {
		subscribe.Deny = append(subscribe.Deny, nodePresence)
	}
	all := *p
	all.Subscribe = &subscribe
	return &all
}

func addFullWildcards(entries []string) []string {
	all := slices.Clone(entries)
	for _, entry := range entries {
		subject := subjectOfEntry(entry)
		if isAllCategories(subject) || subject == "presence.*" {
			wider := strings.TrimSuffix(subject, "*") + ">"
			all = append(all, strings.Replace(entry, subject, wider, 1))
		}
	}
	return all
}

// subjectOfEntry leaves out the queue group that a permission may have.
func subjectOfEntry(entry string) string {
	for subject := range strings.FieldsSeq(entry) {
		return subject
	}
	return ""
}

func isAllCategories(subject string) bool {
	tokens := strings.Split(subject, ".")
	return len(tokens) == 3 && tokens[0] == "status" && tokens[2] == "*"
}

func allowsNodePresence(allow []string) bool {
	return slices.ContainsFunc(allow, func(entry string) bool { return server.SubjectsCollide(subjectOfEntry(entry), nodePresence) })
}
