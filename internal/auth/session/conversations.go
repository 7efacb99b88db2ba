package session

import "github.com/statuswire/statuswire/internal/protocol/credential"

// ConversationsOf returns the conversations that the proof's token lists. A nil proof has none.
func ConversationsOf(p Proof) credential.Conversations {
	if p == nil {
		return credential.Conversations{}
	}
	return p.Conversations()
}

// FromClaim is the Step.From of a step that has read a token's conversations.
const FromClaim = "the token's claim (directory { kind: token })"

// FromDeletion replaces FromClaim if the token lists the conversation, but is older than its deletion.
const FromDeletion = "the token's iat, and the time of the deletion"
