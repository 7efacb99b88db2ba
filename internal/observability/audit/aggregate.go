package audit

import (
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// aggregateKey identifies events that are aggregated into one record. It omits the reason of a
// limit event, which contains the varying retry delay, and the origin, which an unauthenticated
// client can choose freely.
type aggregateKey struct {
	kind Kind
	source
	conversation status.ConversationID
	subject      string
	limit        string
	reason       string
	code         int
	actor        string
	dryRun       bool
}

// source identifies the user and network that caused an event.
type source struct {
	user status.UserID
	clientNetwork
}

// clientNetwork groups addresses the same way as the limits do: an IPv4 address, or the /64 of
// an IPv6 address. A value that is not an IP address is kept as text.
type clientNetwork struct {
	network netip.Prefix
	text    string
}

func networkOf(address string) clientNetwork {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return clientNetwork{text: address}
	}
	return clientNetwork{network: limit.Network(a)}
}

func keyOf(e Event) aggregateKey {
	k := aggregateKey{
		kind: e.Kind, source: source{user: e.User, clientNetwork: networkOf(e.Address)},
		conversation: e.Conversation, subject: e.Subject, limit: e.Limit, reason: e.Reason,
		code: e.Code, actor: e.Actor, dryRun: e.DryRun,
	}
	if e.Limit != "" {
		k.reason = ""
	}
	return k
}

// quotaOwner returns the source whose quota a record is charged to: the user regardless of
// network, or the network for unauthenticated clients.
func (k aggregateKey) quotaOwner() source {
	if k.user != "" {
		return source{user: k.user}
	}
	return k.source
}

// overflowKey returns the key of the record that counts the owner's events over quota.
func (k aggregateKey) overflowKey() aggregateKey {
	return aggregateKey{kind: KindOverflow, source: k.quotaOwner()}
}
