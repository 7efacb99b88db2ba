package session

import (
	"net/netip"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Login holds a client's CONNECT fields and address.
type Login struct {
	// Token is the application's own token for the user.
	Token string
	// User is CONNECT's `user` field, which names a conversation to join immediately; "" for
	// none.
	User string
	// Name, Lang and Version describe the client, as given in CONNECT.
	Name, Lang, Version string
	// Remote is the client's address, or the zero AddrPort if unknown.
	Remote netip.AddrPort
	// Proof, if set, lets the callout skip verifying the token again.
	Proof Proof
}

// Proof shows that the callout has just verified a token. The callout accepts only its own
// proofs, and only with the same token.
type Proof interface {
	// User returns the token's user.
	User() status.UserID
	// Conversations returns those that the token lists.
	Conversations() credential.Conversations
}
