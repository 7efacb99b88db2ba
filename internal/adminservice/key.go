package adminservice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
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

func (b BuiltInKey) info() admin.KeyInfo {
	return admin.KeyInfo{Name: b.Name, Role: b.Role, Public: b.Public, BuiltIn: true}
}

func infoOf(k keyring.Key) admin.KeyInfo {
	return admin.KeyInfo{
		Name: string(k.Name), Role: string(k.Role), Categories: k.Categories, Conversations: k.Conversations,
		ActForUsers: k.ActForUsers, ManageConversations: k.ManageConversations,
		Public: k.Public, Bearer: k.TokenHash != "", Created: k.Created,
	}
}

func (s *Service) createKey(ctx context.Context, r admin.CreateKeyRequest) (any, error) {
	role, err := keyring.ParseRole(r.Role)
	if err != nil {
		return nil, err
	}
	for _, b := range s.opts.BuiltInKeys {
		if b.Public == r.Public {
			return nil, admin.ErrKeyExists.Withf("the public key belongs to the built-in key %s: generate a new key pair", b.Name)
		}
	}
	k := keyring.Key{
		Name: keyring.Name(r.Name), Role: role, Categories: r.Categories, Conversations: r.Conversations, Public: r.Public,
		ActForUsers: r.ActForUsers, ManageConversations: r.ManageConversations,
	}
	var token string
	if r.Bearer {
		if r.Public != "" {
			return nil, admin.ErrKeyInvalid.Withf("a key has either a public key or a bearer token: send only one of public and bearer")
		}
		if role == keyring.RoleResponder {
			return nil, admin.ErrKeyInvalid.Withf("a responder connects over NATS and cannot use a bearer token: send its public nkey in public")
		}
		token = keys.NewToken(r.Name)
		k.TokenHash = keys.HashToken(token)
	}
	if err := s.opts.KeyAvailable(k); err != nil {
		return nil, admin.ErrKeyInvalid.Withf("named keys are unavailable: %v", err)
	}
	k, err = s.opts.Keyring.Create(ctx, k)
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyCreated, "", "", "key created: "+string(k.Name)+", "+k.Rights())
	if r.Bearer {
		return admin.KeyTokenResponse{Key: infoOf(k), Token: token}, nil
	}
	return admin.KeyResponse{Key: infoOf(k)}, nil
}

func (s *Service) rotateKey(ctx context.Context, r admin.RotateKeyRequest) (any, error) {
	name := keyring.Name(r.Name)
	i := slices.IndexFunc(s.opts.BuiltInKeys, func(b BuiltInKey) bool { return b.Name == r.Name })
	if i >= 0 && !keyring.HasBuiltInToken(name) {
		return nil, admin.ErrKeyBuiltIn.Withf("the built-in key %s has no bearer token", name)
	}
	k, token, err := s.opts.KeyTokens.Rotate(ctx, name)
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyRotated, "", "", "token rotated: "+string(k.Name))
	s.enforce(ctx, k.Name)
	if i >= 0 {
		return admin.KeyTokenResponse{Key: s.opts.BuiltInKeys[i].info(), Token: token}, nil
	}
	return admin.KeyTokenResponse{Key: infoOf(k), Token: token}, nil
}

func (s *Service) revokeKey(ctx context.Context, r admin.EndKeyRequest) (any, error) {
	for _, b := range s.opts.BuiltInKeys {
		if b.Name == r.Name {
			return nil, admin.ErrKeyBuiltIn.Withf("%s is a built-in key: to replace it, stop the server, remove DIR/keys/%s.nk and restart, which generates a new one", b.Name, b.Name)
		}
	}
	k, err := s.opts.Keyring.End(ctx, keyring.Name(r.Name))
	if errors.Is(err, keyring.ErrNotFound) { // this may be a retried revocation
		s.enforce(ctx, keyring.Name(r.Name))
		err = cmp.Or(s.endLinksOf(ctx, keyring.Key{Name: keyring.Name(r.Name)}), err)
	}
	if err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindKeyEnded, "", "", "key ended: "+string(k.Name))
	s.enforce(ctx, k.Name)
	if err := s.endLinksOf(ctx, k); err != nil {
		return nil, err
	}
	return admin.KeyResponse{Key: infoOf(k)}, nil
}

// rawKeys is a admin.KeysResponse with pre-encoded keys.
type rawKeys struct {
	Keys []json.RawMessage `json:"keys"`
	More bool              `json:"more,omitempty"`
}

func (s *Service) listKeys(_ context.Context, r admin.KeysRequest) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	bodies, more, err := encodePage(s.keysAfter(r.After, limit+1), limit, s.maxPageBytes())
	return rawKeys{Keys: bodies, More: more}, err
}

// keysAfter lists the built-in keys and then the named keys. The two sets never share a name.
func (s *Service) keysAfter(after string, limit int) []admin.KeyInfo {
	var list []admin.KeyInfo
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
