package authcallout

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Keyring finds named keys by their public key.
type Keyring interface {
	// Current returns when what follows is not older than a moment, or with an error that
	// passes.
	Current(ctx context.Context) error
	ByPublic(public string) (keyring.Key, bool)
}

// Connections are those of our own server to its clients.
type Connections interface {
	// Alive is true while the client of that id is connected to that server.
	Alive(serverID string, clientID uint64) bool
	// Disconnect closes the client's connection, whether it has logged in or not.
	Disconnect(serverID string, clientID uint64)
}

// Pattern is what nats.conf gives to keys of one kind.
type Pattern struct {
	Account     string
	Permissions jwt.Permissions
}

// NamedKeys is what is needed to decide about them.
type NamedKeys struct {
	Keyring     Keyring
	Connections Connections
	// Patterns are what keys may do, by keyring.Key.Pattern. One that is missing: its
	// keys are denied.
	Patterns map[string]Pattern
}

func (n *NamedKeys) validate() error {
	if n == nil {
		return nil
	}
	if n.Keyring == nil || n.Connections == nil {
		return errors.New("authcallout: named keys need a keyring and connections")
	}
	for name, p := range n.Patterns {
		if p.Account == "" || len(p.Permissions.Pub.Allow) == 0 || len(p.Permissions.Sub.Allow) == 0 {
			return fmt.Errorf("authcallout: the pattern %s has no account, or no allow list", name)
		}
	}
	return nil
}

// knock is what a client with an nkey says of itself in a request, verified or not.
type keyLogin struct {
	public, signature string // of CONNECT
	nonce             string // of the server's INFO
}

func keyLoginOf(req *jwt.AuthorizationRequestClaims) keyLogin {
	return keyLogin{
		public: req.ConnectOptions.Nkey, signature: req.ConnectOptions.SignedNonce,
		nonce: req.ClientInformation.Nonce,
	}
}

// knownKey is the named key that the knock is of: the key is there, and whoever
// knocks has signed this connection's nonce with its seed.
//
// The look-up comes first: a stranger's key costs no verification. That a public
// key is known may be learned from it; it is public.
func (s *Service) authenticateKey(k keyLogin) (keyring.Key, error) {
	if s.deps.Named == nil {
		return keyring.Key{}, errUnknownKey
	}
	key, ok := s.deps.Named.Keyring.ByPublic(k.public)
	if !ok {
		return keyring.Key{}, errUnknownKey
	}
	if k.nonce == "" || !hasValidSignature(k) {
		return keyring.Key{}, errBadSignature
	}
	return key, nil
}

// signed verifies the signature of the nonce as nats-server does (2.15.2, auth.go).
func hasValidSignature(k keyLogin) bool {
	if len(k.signature) > base64.StdEncoding.EncodedLen(ed25519.SignatureSize) {
		return false
	}
	signature, err := base64.RawURLEncoding.DecodeString(k.signature)
	if err != nil {
		if signature, err = base64.StdEncoding.DecodeString(k.signature); err != nil {
			return false
		}
	}
	public, err := nkeys.FromPublicKey(k.public)
	if err != nil || len(signature) != ed25519.SignatureSize {
		return false
	}
	return public.Verify([]byte(k.nonce), signature) == nil
}

// decideKey is the user JWT for the client that knocks, or an error.
func (s *Service) decideKey(ctx context.Context, req *jwt.AuthorizationRequestClaims) (keyring.Key, string, error) {
	k := keyLoginOf(req)
	if err := s.deps.Named.Keyring.Current(ctx); err != nil {
		return keyring.Key{}, "", fmt.Errorf("%w: %w", errVerifier, err)
	}
	key, err := s.authenticateKey(k)
	if err != nil {
		return keyring.Key{}, "", err
	}
	// The JWT says so too, and the server keeps to it: no signature is spent on what
	// it would refuse.
	if req.ClientInformation.Kind != "Client" || req.ClientInformation.Type != "nats" {
		return key, "", errKeyWrongListener
	}
	pattern, ok := s.deps.Named.Patterns[key.Pattern()]
	if !ok {
		return key, "", errUnknownKey
	}
	s.keyClients.add(key, registryKey(req), s.isConnected)
	// Who ends the key looks at the live ones afterwards: either it sees this one,
	// or this look sees that the key has ended.
	if current, ok := s.deps.Named.Keyring.ByPublic(k.public); !ok || !current.Equal(key) {
		return key, "", errUnknownKey
	}
	userJWT, err := s.opts.keyClaims(req.UserNkey, key, pattern).Encode(s.signer)
	if err != nil {
		return key, "", fmt.Errorf("sign the permissions of a key: %w", err)
	}
	return key, userJWT, nil
}

// keyClaims are the claims of the key's user JWT: what its role may, with an inbox
// of its own, in the role's account, and on plain NATS connections only.
func (o Options) keyClaims(userNkey string, key keyring.Key, pattern Pattern) *jwt.UserClaims {
	c := jwt.NewUserClaims(userNkey)
	c.Name = string(key.Name)
	c.Audience = pattern.Account
	c.AllowedConnectionTypes = jwt.StringList{jwt.ConnectionTypeStandard}
	c.Tags = jwt.TagList{"role:" + string(key.Role)}
	c.Permissions = permissionsOf(key, pattern.Permissions)
	return c
}

// inTheNameOf is a subject that the role may publish as the key may: a request of
// administration ends with who asks. It is false for one that would not end so.
func subjectForKey(key keyring.Key, subject string) (string, bool) {
	if !strings.HasPrefix(subject, "admin.") {
		return subject, true
	}
	before, ok := strings.CutSuffix(subject, "."+string(key.Role))
	return before + "." + string(key.Name), ok
}

// permissionsOf are the permissions of the key: its role's, with the role's inboxes
// and name replaced by the key's, and narrowed to the key's categories and
// conversations.
func permissionsOf(key keyring.Key, role jwt.Permissions) jwt.Permissions {
	p := jwt.Permissions{
		Pub:  jwt.Permission{Deny: slices.Clone(role.Pub.Deny)},
		Sub:  jwt.Permission{Deny: role.Sub.Deny},
		Resp: role.Resp,
	}
	for _, subject := range role.Pub.Deny {
		if subject, ok := subjectForKey(key, subject); ok {
			p.Pub.Deny.Add(subject)
		}
	}
	for _, subject := range role.Pub.Allow {
		if subject, ok := subjectForKey(key, subject); ok {
			p.Pub.Allow = append(p.Pub.Allow, subject)
		}
	}
	for _, subject := range role.Sub.Allow {
		if !strings.HasPrefix(subject, "_INBOX") {
			p.Sub.Allow = append(p.Sub.Allow, subject)
		}
	}
	if len(key.Categories) > 0 || len(key.Conversations) > 0 {
		p.Pub.Allow = limitedPublishSubjects(p.Pub.Allow, key)
		p.Sub.Allow = limitedSubscribeSubjects(p.Sub.Allow, key)
		p.Resp = nil
	}
	p.Sub.Allow = append(p.Sub.Allow, key.Name.InboxPrefix()+".>")
	if len(p.Pub.Allow) == 0 { // an empty list would allow everything
		p.Pub.Deny = append(p.Pub.Deny[:len(p.Pub.Deny):len(p.Pub.Deny)], ">")
	}
	return p
}

// submission is what a service publishes, on any node: submit.<node>.<conversation>.<category>.
const submitPattern = "submit.*.*.*"

// published are the submissions of its role that the limited key may publish, and
// nothing else.
func limitedPublishSubjects(role jwt.StringList, key keyring.Key) jwt.StringList {
	if slices.Contains(key.Categories, "workflow") { // the events of runs have this category
		key.Categories = append(slices.Clone(key.Categories), status.RunRequests)
	}
	var list jwt.StringList
	for _, subject := range role {
		if len(key.Conversations) == 0 {
			list = append(list, restrictToCategories(subject, submitPattern, key.Categories)...)
			continue
		}
		base, ok := strings.CutSuffix(subject, ".>") // the letters of the conversation
		if !ok {
			continue
		}
		for _, allowed := range restrictToCategories(base, submitPattern, key.Categories) {
			for _, prefix := range key.Conversations {
				exact := allowed + "." + status.Letters(string(prefix))
				list = append(list, exact, exact+".>") // the id that ends there, and those that go on
			}
		}
	}
	return list
}

// heard are the statuses that the limited key may hear: none if it is limited to
// conversations, for there is no mapping of what is heard.
func limitedSubscribeSubjects(role jwt.StringList, key keyring.Key) jwt.StringList {
	var list jwt.StringList
	for _, subject := range role {
		list = append(list, restrictToCategories(subject, status.AllSubjects, key.Categories)...)
	}
	return list
}

// ofCategories is what a subject has of the categories, with none the subject itself.
// It is of the kind of all, which ends with the category; any other has nothing.
func restrictToCategories(subject, pattern string, categories []status.Category) []string {
	root, _, _ := strings.Cut(pattern, ".")
	if !strings.HasPrefix(subject, root+".") || strings.Count(subject, ".") != strings.Count(pattern, ".") {
		return nil
	}
	if len(categories) == 0 {
		return []string{subject}
	}
	last := strings.LastIndexByte(subject, '.') + 1
	var list []string
	for _, category := range categories {
		if subject[last:] == "*" || subject[last:] == string(category) {
			list = append(list, subject[:last]+string(category))
		}
	}
	return list
}

func (s *Service) isConnected(client session.Key) bool {
	return s.deps.Named.Connections.Alive(client.ServerID, client.ClientID)
}

// KeysChanged closes the connections of keys that have ended. It is for the
// keyring's OnChange. Safe for concurrent use.
func (s *Service) KeysChanged() {
	if s.deps.Named == nil {
		return
	}
	for _, revoked := range s.keyClients.removeInvalid(func(k keyring.Key) bool {
		current, ok := s.deps.Named.Keyring.ByPublic(k.Public)
		return ok && current.Equal(k)
	}) {
		closed := 0
		for _, id := range revoked.clients {
			if s.isConnected(id) {
				s.deps.Named.Connections.Disconnect(id.ServerID, id.ClientID)
				closed++
			}
		}
		s.opts.Logger.Info("authorization: key revoked; closing its connections", "key", string(revoked.key.Name), "connections", closed)
	}
}
