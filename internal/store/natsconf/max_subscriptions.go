package natsconf

import (
	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// maxSubscriptions returns the lower of the server's and the account's limit. The parsed
// options do not expose it (nats-server 2.15.2, server/client.go:978 and 997).
func maxSubscriptions(o *server.Options, raw *conffile.Node) int {
	limit := o.MaxSubs
	n, ok := raw.Get("accounts", AccountStatus, "limits", "max_subscriptions").Value().(int64)
	if ok && n > 0 && (limit <= 0 || int(n) < limit) {
		limit = int(n)
	}
	return max(0, limit)
}
