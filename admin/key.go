package admin

import (
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/status"
)

// OperatorName is the actor name of the built-in operator key in DIR/keys.
const OperatorName = "operator"

// KeyInfo describes a key in replies.
type KeyInfo struct {
	Name string `json:"name"`
	Role string `json:"role"`
	// Categories restricts a service key to these categories. Empty means all.
	Categories []status.Category `json:"categories,omitempty"`
	// Conversations restricts a service key to conversation ids with these prefixes. Empty
	// means all.
	Conversations []keyring.Prefix `json:"conversations,omitempty"`
	// ActForUsers and ManageConversations are as in CreateKeyRequest.
	ActForUsers         bool   `json:"act_for_users,omitempty"`
	ManageConversations bool   `json:"manage_conversations,omitempty"`
	Public              string `json:"public"`
	// Bearer is true for a named key that has a bearer token instead of a public key.
	Bearer bool `json:"bearer,omitempty"`
	// Created is zero for a built-in key.
	Created time.Time `json:"created,omitzero"`
	// BuiltIn is true for a key in DIR/keys.
	BuiltIn bool `json:"built_in,omitempty"`
}

// CreateKeyRequest is the request of key.create. The caller keeps the seed.
type CreateKeyRequest struct {
	Name          string            `json:"name"`
	Role          string            `json:"role"`
	Categories    []status.Category `json:"categories,omitempty"`
	Conversations []keyring.Prefix  `json:"conversations,omitempty"` // id prefixes
	Public        string            `json:"public"`
	// Bearer asks for a bearer token instead; Public must then be empty.
	Bearer bool `json:"bearer,omitempty"`
	// ActForUsers lets a service key cancel runs and answer questions in the name of a user.
	ActForUsers bool `json:"act_for_users,omitempty"`
	// ManageConversations lets a service key with a bearer token manage its conversations and
	// their members on the public HTTP listener.
	ManageConversations bool `json:"manage_conversations,omitempty"`
}

// RotateKeyRequest replaces the bearer token of a key.
type RotateKeyRequest struct {
	Name string `json:"name"`
}

// EndKeyRequest revokes a key.
type EndKeyRequest struct {
	Name string `json:"name"`
}

// KeyResponse is the reply of key.create and key.end.
type KeyResponse struct {
	Key KeyInfo `json:"key"`
}

// KeyTokenResponse is the reply of key.rotate, and of key.create for a bearer key. The token of
// a named key cannot be retrieved later.
type KeyTokenResponse struct {
	Key   KeyInfo `json:"key"`
	Token string  `json:"token"`
}

// KeysRequest requests one page of keys. Built-in keys come first, then named keys ordered by
// name.
type KeysRequest struct {
	After string `json:"after,omitempty"` // last name on the previous page
	Limit int    `json:"limit,omitempty"` // at most 1,000, which is the default
}

// KeysResponse is one page of keys. It may be shorter than the limit even if More is true.
type KeysResponse struct {
	Keys []KeyInfo `json:"keys"`
	More bool      `json:"more,omitempty"`
}
