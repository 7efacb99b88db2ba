package natsconf

import (
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// closeRespondersInboxes stops a built-in key that was given allow_responses from publishing to its
// own inbox. It could send itself a request, and then respond on any subject.
func closeRespondersInboxes(o *server.Options, vars map[string]string) {
	for _, u := range o.Nkeys {
		builtIn := u.Nkey == vars["SERVICE_KEY"] || u.Nkey == vars["OPERATOR_KEY"] || u.Nkey == vars["SYSTEM_KEY"]
		if p := u.Permissions; builtIn && p != nil && p.Response != nil && p.Publish != nil {
			p.Publish.Allow = slices.DeleteFunc(p.Publish.Allow, keys.IsContextInbox)
		}
	}
}
