package audit

import (
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// foldKey is what makes events equal. Of a limit that was hit the reason does not
// count: it says the seconds to wait. Neither does the origin, of which a stranger
// has as many as it likes.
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

// source is whose events they are: the user's, from one network.
type source struct {
	user status.UserID
	clientNetwork
}

// place is a network as limits count them: an IPv4 address, or the /64 of an IPv6
// address. What is no address stands for itself.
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

// payer is whose share a record is of: a user has one, wherever its connections come
// from, and so has the network of those who are not known.
func (k aggregateKey) quotaOwner() source {
	if k.user != "" {
		return source{user: k.user}
	}
	return k.source
}

// summed is the key of the record that counts what a payer's share has no room for.
func (k aggregateKey) overflowKey() aggregateKey {
	return aggregateKey{kind: KindOverflow, source: k.quotaOwner()}
}
