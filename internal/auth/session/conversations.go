package session

import "github.com/statuswire/statuswire/internal/protocol/credential"

// ClaimProof is a Proof that knows the conversations of its token.
type ClaimProof interface {
	Proof
	Conversations() credential.Conversations
}

// ConversationsOf returns the conversations that the proof's token lists. Any other proof, or nil, has none.
func ConversationsOf(p Proof) credential.Conversations {
	if p, ok := p.(ClaimProof); ok {
		return p.Conversations()
	}
	return credential.Conversations{}
}

// FromClaim is the Step.From of a step that has read a token's conversations.
const FromClaim = "the token's claim (directory { kind: token })"
