package natsconf

import (
	"log/slog"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// actVariable holds the mapping destination for the requests of keys that act for users.
const actVariable = "SUBMIT_FOR_USER"

// reserveActSubjects denies the subjects of runop.ActSubject to every user in nats.conf whose
// permissions would include them. They prove which named key sent a request, so only the callout
// may grant them. The named keys of a role inherit such a denial, and then cannot act over NATS.
func reserveActSubjects(o *server.Options, vars map[string]string, log *slog.Logger) {
	for _, u := range o.Users {
		u.Permissions, _ = withoutActSubjects(u.Account, u.Permissions)
	}
	for _, u := range o.Nkeys {
		var denied bool
		u.Permissions, denied = withoutActSubjects(u.Account, u.Permissions)
		if !denied && u.Nkey == vars["SERVICE_KEY"] {
			u.Permissions = withBatchSubject(u.Permissions)
		}
		if denied && (u.Nkey == vars["SERVICE_KEY"] || u.Nkey == vars[limitedVariable]) {
			log.Warn("nats.conf lets service keys publish to act.>, where they could pose as each other; no such key can act for users over NATS until you remove that permission")
		}
	}
}

// serviceBatchSubject is where the built-in key sends batches. Named keys do not inherit it.
var serviceBatchSubject = runop.MappedActSubject("*", runop.BatchToken, "service")

// withBatchSubject does not modify p, which has an allow list.
func withBatchSubject(p *server.Permissions) *server.Permissions {
	all := *p
	all.Publish = &server.SubjectPermission{Allow: append(slices.Clip(p.Publish.Allow), serviceBatchSubject), Deny: p.Publish.Deny}
	return &all
}

// withoutActSubjects does not modify p, which the users of an account may share.
func withoutActSubjects(account *server.Account, p *server.Permissions) (_ *server.Permissions, denied bool) {
	var all server.Permissions
	var publish server.SubjectPermission
	if p != nil {
		all = *p
	}
	if all.Publish != nil {
		publish = *all.Publish
	}
	// Without an allow list everything is allowed, unless the user may only send responses.
	unrestricted := len(publish.Allow) == 0 && all.Response == nil
	allowed := unrestricted ||
		slices.ContainsFunc(publish.Allow, func(subject string) bool { return server.SubjectsCollide(subject, runop.AllActSubjects) })
	hasActSubjects := account != nil && (account.Name == AccountStatus || account.Name == AccountLimited)
	if !allowed || !hasActSubjects {
		return p, false
	}
	publish.Deny = append(slices.Clip(publish.Deny), runop.AllActSubjects)
	all.Publish = &publish
	return &all, true
}
