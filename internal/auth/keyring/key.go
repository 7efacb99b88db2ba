package keyring

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Role determines a key's permissions.
type Role string

// Key roles. nats.conf defines the publish and subscribe permissions of each.
const (
	RoleOperator  Role = "operator"  // full administration, like operator.nk
	RoleViewer    Role = "viewer"    // read-only operator access
	RoleService   Role = "service"   // publishes statuses, like service.nk
	RoleResponder Role = "responder" // serves an external directory over NATS
	RoleManager   Role = "manager"   // manages only conversations and their members
)

// Roles lists every role.
func Roles() []Role {
	return []Role{RoleOperator, RoleViewer, RoleManager, RoleService, RoleResponder}
}

// ParseRole parses a role. The error lists the valid roles.
func ParseRole(s string) (Role, error) {
	if role := Role(s); slices.Contains(Roles(), role) {
		return role, nil
	}
	return "", fmt.Errorf("%w: role %s is not known: use operator, viewer, manager, service or responder", ErrInvalid, status.Quote(s))
}

// Name identifies a key in the audit log, in nats-server's reports and in its inbox subject.
type Name string

var namePattern = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`)

// reservedNames are used by the built-in keys in DIR/keys and by other actors that appear in
// records. Adding a name here would hide a stored key of that name.
var reservedNames = []Name{"operator", "service", "system", "viewer", "responder", "issuer", "xkey", "token", "server", "statuswire", "unknown"}

// ParseName validates a key name.
func ParseName(s string) (Name, error) {
	if !namePattern.MatchString(s) {
		return "", fmt.Errorf("%w: name %s: use 1 to 32 of a-z 0-9 _ -, a letter first", ErrInvalid, status.Quote(s))
	}
	if slices.Contains(reservedNames, Name(s)) {
		return "", fmt.Errorf("%w: name %q is reserved for a built-in key: choose another", ErrInvalid, s)
	}
	return Name(s), nil
}

// InboxRoot is the first token of named keys' inboxes; each key owns _INBOX_key.<name>.>. The
// name is a separate token, so that responders can be allowed to reply to all keys, and so that
// no user-chosen name becomes the first token of an inbox.
const InboxRoot = status.ReplyKey

// InboxPrefix returns the inbox prefix that the key's client must use. Only this key may
// subscribe to it, and it may subscribe to no other inbox.
func (n Name) InboxPrefix() string { return InboxRoot + "." + string(n) }

// Key is one named key. Treat the slices as read-only.
type Key struct {
	Name Name `json:"name"`
	Role Role `json:"role"`
	// Categories lists the categories that a service may publish and subscribe to. If empty,
	// all categories and presence are allowed. There are no duplicates, and a Ring returns them
	// sorted.
	Categories []status.Category `json:"categories,omitempty"`
	// Conversations lists the id prefixes of the conversations that a service may publish to.
	// If set, the service may not subscribe to statuses. If empty, all conversations are
	// allowed. A Ring returns them sorted.
	Conversations []Prefix `json:"conversations,omitempty"`
	// ActForUsers lets a service cancel runs and answer questions in the name of a user.
	ActForUsers bool `json:"act_for_users,omitempty"`
	// ManageConversations lets a service manage its conversations on the public HTTP listener.
	ManageConversations bool   `json:"manage_conversations,omitempty"`
	Public              string `json:"public,omitempty"` // the nkey, "U…"; empty for a bearer key
	// TokenHash is keys.HashToken of a bearer key's token. A key has this or Public.
	TokenHash string `json:"token_sha256,omitempty"`
	// Generation is set only in the entries of built-in keys: see HasBuiltInToken.
	Generation uint64 `json:"generation,omitempty"`
	// Created is in UTC and whole milliseconds. The Ring sets it.
	Created time.Time `json:"created"`
}

// Pattern returns the name of the nats.conf user that defines the key's permissions: its role,
// or PatternLimited.
func (k Key) Pattern() string {
	if len(k.Conversations) > 0 {
		return PatternLimited
	}
	return string(k.Role)
}

// PatternLimited is the pattern for services that are limited to some conversations.
const PatternLimited = "limited"

// Patterns returns all pattern names.
func Patterns() []string {
	all := []string{PatternLimited}
	for _, role := range Roles() {
		all = append(all, string(role))
	}
	return all
}

// Rights returns a human-readable description of the key's permissions, such as "service of
// engine, tool, for conversations that begin with acme-".
func (k Key) Rights() string {
	text := string(k.Role)
	if len(k.Categories) > 0 {
		text += " of " + joinComma(k.Categories)
	}
	if len(k.Conversations) > 0 {
		text += ", for conversations that begin with " + joinComma(k.Conversations)
	}
	if k.ActForUsers {
		text += ", acts for users"
	}
	if k.ManageConversations {
		text += ", manages conversations"
	}
	return text
}

func joinComma[T ~string](list []T) string {
	words := make([]string, len(list))
	for i, word := range list {
		words[i] = string(word)
	}
	return strings.Join(words, ", ")
}

// Limits on one key. Each pair of category and prefix adds two permission entries, and the
// permissions are sent to the server at each login in a message of at most 1 MB.
const (
	MaxCategories    = 64
	MaxConversations = 64
	MaxPairs         = 512 // categories times prefixes
)

// Validate checks a new key. The error wraps ErrInvalid.
func (k Key) Validate() error {
	if err := k.validateStored(); err != nil {
		return err
	}
	if err := k.validateCategories(); err != nil {
		return err
	}
	if k.ActForUsers && len(k.Categories) > 0 && !slices.Contains(k.Categories, "workflow") {
		return fmt.Errorf("%w: %q cannot act for users, because it may not use runs: add the category workflow", ErrInvalid, k.Name)
	}
	if k.ManageConversations && k.TokenHash == "" {
		return fmt.Errorf("%w: %q cannot manage conversations, because that needs HTTP: make it a bearer key, or use the role manager over NATS", ErrInvalid, k.Name)
	}
	return k.validateConversations()
}

// validateStored checks what is needed to derive permissions from a key. Limits, and the
// rules against redundant entries, apply to new keys only.
func (k Key) validateStored() error {
	if _, err := ParseName(string(k.Name)); err != nil {
		return err
	}
	if _, err := ParseRole(string(k.Role)); err != nil {
		return err
	}
	if k.TokenHash != "" && (k.Public != "" || !hashPattern.MatchString(k.TokenHash)) {
		return fmt.Errorf("%w: the bearer key %q needs a SHA-256 hash and no public key", ErrInvalid, k.Name)
	}
	if k.TokenHash == "" && !nkeys.IsValidPublicUserKey(k.Public) {
		// Do not quote the value, because it may be the seed.
		return fmt.Errorf("%w: the public key of %q is not a user nkey, which begins with U and has 56 characters", ErrInvalid, k.Name)
	}
	if year := k.Created.UTC().Year(); year < 1 || year > 9999 {
		return fmt.Errorf("%w: %q was created in the year %d, which RFC 3339 cannot represent", ErrInvalid, k.Name, year)
	}
	if len(k.Categories)+len(k.Conversations) > 0 && k.Role != RoleService {
		return fmt.Errorf("%w: %q has the role %s, but only service keys take categories and conversations", ErrInvalid, k.Name, k.Role)
	}
	if (k.ActForUsers || k.ManageConversations) && k.Role != RoleService {
		return fmt.Errorf("%w: %q has the role %s, but only service keys take act_for_users and manage_conversations", ErrInvalid, k.Name, k.Role)
	}
	for _, c := range k.Categories {
		if _, err := status.ParseCategory(string(c)); err != nil {
			return fmt.Errorf("%w: categories of %q: %w", ErrInvalid, k.Name, err)
		}
	}
	for _, p := range k.Conversations {
		if _, err := ParsePrefix(string(p)); err != nil {
			return err
		}
	}
	return nil
}

func (k Key) validateCategories() error {
	if len(k.Categories) > MaxCategories {
		return fmt.Errorf("%w: %q has %d categories, at most %d are allowed", ErrInvalid, k.Name, len(k.Categories), MaxCategories)
	}
	for i, c := range k.Categories {
		if slices.Contains(k.Categories[:i], c) {
			return fmt.Errorf("%w: categories of %q: %q is listed twice", ErrInvalid, k.Name, c)
		}
	}
	return nil
}

// Equal compares everything but Created.
func (k Key) Equal(l Key) bool {
	sameCredential := k.Public == l.Public && k.TokenHash == l.TokenHash && k.Generation == l.Generation
	sameRights := k.Role == l.Role && k.ActForUsers == l.ActForUsers && k.ManageConversations == l.ManageConversations
	sameScope := slices.Equal(k.Categories, l.Categories) && slices.Equal(k.Conversations, l.Conversations)
	return k.Name == l.Name && sameCredential && sameRights && sameScope
}

// normalized returns the key in its stored form.
func (k Key) normalized() Key {
	k.Categories = slices.Clip(slices.Clone(k.Categories))
	slices.Sort(k.Categories)
	k.Conversations = slices.Clip(slices.Clone(k.Conversations))
	slices.Sort(k.Conversations)
	k.Created = k.Created.UTC().Truncate(time.Millisecond)
	return k
}

// decode parses a stored value, which any release may have written. The error never quotes the
// value.
func decode(name string, data []byte) (Key, error) {
	k, err := strictjson.DecodeRecord[Key](data)
	if err != nil {
		return Key{}, fmt.Errorf("value of %d bytes is not a key in JSON", len(data))
	}
	if string(k.Name) != name {
		return Key{}, errors.New("the value's key name does not match its entry")
	}
	if HasBuiltInToken(k.Name) && k.Generation > 0 {
		return Key{Name: k.Name, Role: Role(k.Name), Generation: k.Generation}, nil
	}
	if k.validateStored() != nil {
		return Key{}, errors.New("value is not a valid key")
	}
	// An unrestricted key omits the field. An empty list is ambiguous: it could mean all or
	// none.
	emptyCategories := k.Categories != nil && len(k.Categories) == 0
	emptyConversations := k.Conversations != nil && len(k.Conversations) == 0
	if emptyCategories || emptyConversations {
		return Key{}, errors.New("value has an empty list of categories or conversations")
	}
	return k.normalized(), nil
}

func encode(k Key) ([]byte, error) { return json.Marshal(k) }
