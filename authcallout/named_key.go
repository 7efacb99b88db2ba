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
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Keyring finds named keys by their public key.
type Keyring interface {
	// Current waits until ByPublic is up to date. Its errors are transient.
	Current(ctx context.Context) error
	ByPublic(public string) (keyring.Key, bool)
	// Connected is told of a key's connection before that gets its permissions.
	Connected(key keyring.Key, serverID string, clientID uint64)
}

// Connections gives access to the client connections of the local server.
type Connections interface {
	// Alive reports whether the client is connected to the server.
	Alive(serverID string, clientID uint64) bool
	// Disconnect closes the client's connection, whether it has logged in or not.
	Disconnect(serverID string, clientID uint64)
	// RetryLogin ends the login of a client that does not come through the gateway, so that it tries again.
	RetryLogin(serverID string, clientID uint64)
}

// Pattern is the account and permissions that nats.conf assigns to one kind of key.
type Pattern struct {
	Account     string
	Permissions jwt.Permissions
}

// NamedKeys holds the dependencies for authorizing named keys.
type NamedKeys struct {
	Keyring     Keyring
	Connections Connections
	// Patterns holds the permissions for each kind of key, indexed by keyring.Key.Pattern. A
	// key whose pattern is missing is denied.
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

// keyLogin holds the nkey credentials from a request, which may be unverified.
type keyLogin struct {
	public, signature string // from CONNECT
	nonce             string // from the server's INFO
}

func keyLoginOf(req *jwt.AuthorizationRequestClaims) keyLogin {
	return keyLogin{
		public: req.ConnectOptions.Nkey, signature: req.ConnectOptions.SignedNonce,
		nonce: req.ClientInformation.Nonce,
	}
}

// authenticateKey returns the named key for a login if the key exists and the client has signed
// this connection's nonce with it.
//
// The lookup comes first, so that unknown keys cost no signature check. The timing may reveal
// whether a public key is known, which is not a secret.
func (s *Service) authenticateKey(ctx context.Context, k keyLogin) (keyring.Key, error) {
	if s.deps.Named == nil {
		return keyring.Key{}, errUnknownKey
	}
	if err := s.deps.Named.Keyring.Current(ctx); err != nil { // a stale keyring may lack a new key
		return keyring.Key{}, fmt.Errorf("%w: %w", errVerifier, err)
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

// hasValidSignature verifies the nonce signature in the same way as nats-server (2.15.2,
// auth.go).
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

// decideKey authorizes a named key login and returns the key and its user JWT.
func (s *Service) decideKey(ctx context.Context, req *jwt.AuthorizationRequestClaims) (keyring.Key, string, error) {
	k := keyLoginOf(req)
	key, err := s.authenticateKey(ctx, k)
	if err != nil {
		return keyring.Key{}, "", err
	}
	// nats-server would also enforce the JWT's connection type. Checking here avoids signing a
	// JWT that it would reject.
	if req.ClientInformation.Kind != "Client" || req.ClientInformation.Type != "nats" {
		return key, "", errKeyWrongListener
	}
	pattern, ok := s.deps.Named.Patterns[key.Pattern()]
	if !ok {
		return key, "", errUnknownKey
	}
	s.keyClients.add(key, registryKey(req), s.isConnected)
	// Check the key again after registering the client. KeysChanged runs after a key is
	// revoked, so either it sees this client or this lookup sees the revocation.
	if current, ok := s.deps.Named.Keyring.ByPublic(k.public); !ok || !current.Equal(key) {
		return key, "", errUnknownKey
	}
	client := registryKey(req)
	if s.isConnected(client) {
		s.deps.Named.Keyring.Connected(key, client.ServerID, client.ClientID)
	}
	userJWT, err := s.opts.keyClaims(req.UserNkey, key, pattern).Encode(s.signer)
	if err != nil {
		return key, "", fmt.Errorf("sign the permissions of a key: %w", err)
	}
	return key, userJWT, nil
}

// keyClaims returns the user JWT claims for a key: its role's permissions and account, a
// private inbox, and plain NATS connections only.
func (o Options) keyClaims(userNkey string, key keyring.Key, pattern Pattern) *jwt.UserClaims {
	c := jwt.NewUserClaims(userNkey)
	c.Name = string(key.Name)
	c.Audience = pattern.Account
	c.AllowedConnectionTypes = jwt.StringList{jwt.ConnectionTypeStandard}
	c.Tags = jwt.TagList{"role:" + string(key.Role)}
	c.Permissions = permissionsOf(key, pattern.Permissions)
	return c
}

// subjectForKey adapts one of the role's publish subjects to the key. Admin subjects end with
// the caller's name, so the role name is replaced by the key name. It returns false for an
// admin subject that does not end with the role name.
func subjectForKey(key keyring.Key, subject string) (string, bool) {
	if !strings.HasPrefix(subject, "admin.") {
		return subject, true
	}
	before, ok := strings.CutSuffix(subject, "."+string(key.Role))
	return before + "." + string(key.Name), ok
}

// permissionsOf returns the key's permissions: those of its role, with the role's inboxes and
// name replaced by the key's, and restricted to the key's categories and conversations.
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
		if subject, ok := subjectForKey(key, subject); ok && !keys.IsContextInbox(subject) {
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
	// This subject only proves who sent a request. Every service gets it, so that one that may not
	// act for users is told so instead of timing out.
	if key.Role == keyring.RoleService && len(p.Pub.Allow) > 0 {
		p.Pub.Allow = append(p.Pub.Allow, runop.MappedActSubject("*", "*", string(key.Name)))
	}
	inbox := key.Name.InboxPrefix() + ".>"
	p.Sub.Allow = append(p.Sub.Allow, inbox)
	// The nats CLI checks a connection by publishing to its own inbox. A key that may respond to
	// requests could send itself one, and then respond on any subject.
	if p.Resp == nil {
		p.Pub.Allow = append(p.Pub.Allow, inbox)
	}
	if len(p.Pub.Allow) == 0 { // an empty list would allow everything
		p.Pub.Deny = append(p.Pub.Deny[:len(p.Pub.Deny):len(p.Pub.Deny)], ">")
	}
	return p
}

// submitPattern matches the subjects that services publish to on any node:
// submit.<node>.<conversation>.<category>.
const submitPattern = "submit.*.*.*"

// limitedPublishSubjects returns the role's submit subjects, restricted to the key's categories
// and conversations. All other subjects are dropped.
func limitedPublishSubjects(role jwt.StringList, key keyring.Key) jwt.StringList {
	if slices.Contains(key.Categories, "workflow") { // run events use this category
		key.Categories = append(slices.Clone(key.Categories), status.RunRequests)
	}
	var list jwt.StringList
	for _, subject := range role {
		if len(key.Conversations) == 0 {
			list = append(list, restrictToCategories(subject, submitPattern, key.Categories)...)
			continue
		}
		base, ok := strings.CutSuffix(subject, ".>") // ">" matches the conversation id, one token per character
		if !ok {
			continue
		}
		for _, allowed := range restrictToCategories(base, submitPattern, key.Categories) {
			for _, prefix := range key.Conversations {
				exact := allowed + "." + status.Letters(string(prefix))
				list = append(list, exact, exact+".>") // the prefix itself, and longer ids
			}
		}
	}
	return list
}

// limitedSubscribeSubjects returns the status subjects that a limited key may subscribe to. A
// key limited to conversations gets none, because subject mappings do not apply to
// subscriptions.
func limitedSubscribeSubjects(role jwt.StringList, key keyring.Key) jwt.StringList {
	var list jwt.StringList
	for _, subject := range role {
		list = append(list, restrictToCategories(subject, status.AllSubjects, key.Categories)...)
	}
	return list
}

// restrictToCategories narrows subject to the given categories, or returns it unchanged if
// there are none. It returns nil unless subject has the same root and token count as pattern,
// whose last token is the category.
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

// KeysChanged closes the connections of revoked keys. Use it as the keyring's OnChange
// callback. It is safe for concurrent use.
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
