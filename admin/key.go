package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// Keyring stores the named keys. Its End method revokes a key.
type Keyring interface {
	Create(context.Context, keyring.Key) (keyring.Key, error)
	End(context.Context, keyring.Name) (keyring.Key, error)
	Page(after keyring.Name, limit int) []keyring.Key
}

// KeyTokens replaces the bearer token of a named or built-in key, and returns the new one.
type KeyTokens interface {
	Rotate(context.Context, keyring.Name) (keyring.Key, string, error)
}

// BuiltInKey is a key in DIR/keys that nats.conf refers to.
type BuiltInKey struct {
	Name   string // operator, service or system; also the file name without .nk
	Role   string // same values as Name
	Public string
}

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

func (b BuiltInKey) info() KeyInfo {
	return KeyInfo{Name: b.Name, Role: b.Role, Public: b.Public, BuiltIn: true}
}

func infoOf(k keyring.Key) KeyInfo {
	return KeyInfo{
		Name: string(k.Name), Role: string(k.Role), Categories: k.Categories, Conversations: k.Conversations,
		ActForUsers: k.ActForUsers, ManageConversations: k.ManageConversations,
		Public: k.Public, Bearer: k.TokenHash != "", Created: k.Created,
	}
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

func (s *Service) createKey(ctx context.Context, r CreateKeyRequest) (any, error) {
	role, err := keyring.ParseRole(r.Role)
	if err != nil {
		return nil, err
	}
	for _, b := range s.opts.BuiltInKeys {
		if b.Public == r.Public {
			return nil, ErrKeyExists.Withf("the public key belongs to the built-in key %s: generate a new key pair", b.Name)
		}
	}
	k := keyring.Key{
		Name: keyring.Name(r.Name), Role: role, Categories: r.Categories, Conversations: r.Conversations, Public: r.Public,
		ActForUsers: r.ActForUsers, ManageConversations: r.ManageConversations,
	}
	var token string
	if r.Bearer {
		if r.Public != "" {
			return nil, ErrKeyInvalid.Withf("a key has either a public key or a bearer token: send only one of public and bearer")
		}
		if role == keyring.RoleResponder {
			return nil, ErrKeyInvalid.Withf("a responder connects over NATS and cannot use a bearer token: send its public nkey in public")
		}
		token = keys.NewToken(r.Name)
		k.TokenHash = keys.HashToken(token)
	}
	if err := s.opts.KeyAvailable(k); err != nil {
		return nil, ErrKeyInvalid.Withf("named keys are unavailable: %v", err)
	}
	k, err = s.opts.Keyring.Create(ctx, k)
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyCreated, "", "", "key created: "+string(k.Name)+", "+k.Rights())
	if r.Bearer {
		return KeyTokenResponse{infoOf(k), token}, nil
	}
	return KeyResponse{infoOf(k)}, nil
}

func (s *Service) rotateKey(ctx context.Context, r RotateKeyRequest) (any, error) {
	name := keyring.Name(r.Name)
	i := slices.IndexFunc(s.opts.BuiltInKeys, func(b BuiltInKey) bool { return b.Name == r.Name })
	if i >= 0 && !keyring.HasBuiltInToken(name) {
		return nil, ErrKeyBuiltIn.Withf("the built-in key %s has no bearer token", name)
	}
	k, token, err := s.opts.KeyTokens.Rotate(ctx, name)
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyRotated, "", "", "token rotated: "+string(k.Name))
	s.enforce(ctx, k.Name)
	if i >= 0 {
		return KeyTokenResponse{s.opts.BuiltInKeys[i].info(), token}, nil
	}
	return KeyTokenResponse{infoOf(k), token}, nil
}

func (s *Service) revokeKey(ctx context.Context, r EndKeyRequest) (any, error) {
	for _, b := range s.opts.BuiltInKeys {
		if b.Name == r.Name {
			return nil, ErrKeyBuiltIn.Withf("%s is a built-in key: to replace it, stop the server, remove DIR/keys/%s.nk and restart, which generates a new one", b.Name, b.Name)
		}
	}
	k, err := s.opts.Keyring.End(ctx, keyring.Name(r.Name))
	if errors.Is(err, keyring.ErrNotFound) { // this may be a retried revocation
		s.enforce(ctx, keyring.Name(r.Name))
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyEnded, "", "", "key ended: "+string(k.Name))
	s.enforce(ctx, k.Name)
	return KeyResponse{infoOf(k)}, nil
}

// rawKeys is a KeysResponse with pre-encoded keys.
type rawKeys struct {
	Keys []json.RawMessage `json:"keys"`
	More bool              `json:"more,omitempty"`
}

func (s *Service) listKeys(_ context.Context, r KeysRequest) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	bodies, more, err := encodePage(s.keysAfter(r.After, limit+1), limit, s.maxPageBytes())
	return rawKeys{Keys: bodies, More: more}, err
}

// keysAfter lists the built-in keys and then the named keys. The two sets never share a name.
func (s *Service) keysAfter(after string, limit int) []KeyInfo {
	var list []KeyInfo
	builtIn := s.opts.BuiltInKeys
	if i := slices.IndexFunc(builtIn, func(b BuiltInKey) bool { return b.Name == after }); i >= 0 {
		builtIn = builtIn[i+1:]
		after = ""
	} else if after != "" {
		builtIn = nil
	}
	for _, b := range builtIn {
		list = append(list, b.info())
	}
	for _, k := range s.opts.Keyring.Page(keyring.Name(after), limit) {
		list = append(list, infoOf(k))
	}
	return list[:min(limit, len(list))]
}
