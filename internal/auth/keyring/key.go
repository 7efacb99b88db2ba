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

// Role is what a key may do.
type Role string

// The roles. What each may publish and hear stands in nats.conf.
const (
	RoleOperator  Role = "operator"  // administers, as operator.nk does
	RoleViewer    Role = "viewer"    // reads what operators read, and changes nothing
	RoleService   Role = "service"   // publishes statuses, as service.nk does
	RoleResponder Role = "responder" // answers for a directory of the team's own
	RoleManager   Role = "manager"   // manages conversations and their members, and nothing else
)

// Roles lists every role.
func Roles() []Role {
	return []Role{RoleOperator, RoleViewer, RoleManager, RoleService, RoleResponder}
}

// ParseRole reads a role. The error says which there are.
func ParseRole(s string) (Role, error) {
	if role := Role(s); slices.Contains(Roles(), role) {
		return role, nil
	}
	return "", fmt.Errorf("%w: role %s is not known: use operator, viewer, manager, service or responder", ErrInvalid, status.Quote(s))
}

// Name is what a key is called: in the audit, in the NATS server's reports, and in
// the subject of its inbox.
type Name string

var namePattern = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`)

// reserved are names that mean somebody else: the keys of DIR/keys, and who stands
// in records beside a key. Adding a name here would hide a stored key of that name.
var reservedNames = []Name{"operator", "service", "system", "viewer", "responder", "issuer", "xkey", "token", "server", "statuswire", "unknown"}

// ParseName reads a name.
func ParseName(s string) (Name, error) {
	if !namePattern.MatchString(s) {
		return "", fmt.Errorf("%w: name %s: use 1 to 32 of a-z 0-9 _ -, a letter first", ErrInvalid, status.Quote(s))
	}
	if slices.Contains(reservedNames, Name(s)) {
		return "", fmt.Errorf("%w: name %q is reserved for a built-in key: choose another", ErrInvalid, s)
	}
	return Name(s), nil
}

// InboxRoot is the first token of the inboxes of named keys: each has
// _INBOX_key.<name>.> for its own. The name is a token of its own, so that who
// answers can be allowed all of them, and nothing that anybody chooses is the first
// token of anybody's inbox.
const InboxRoot = status.ReplyKey

// InboxPrefix is what the key's client must use for its inboxes: nobody else hears
// those, and it hears no others.
func (n Name) InboxPrefix() string { return InboxRoot + "." + string(n) }

// Key is one named key. Treat the slices as read-only.
type Key struct {
	Name Name `json:"name"`
	Role Role `json:"role"`
	// Categories are those that a service may publish to and hears. Empty: all, and
	// presence with them. Each once, in ascending order when they come from a Ring.
	Categories []status.Category `json:"categories,omitempty"`
	// Conversations are how the ids begin of those that a service may publish to; it
	// hears none then. Empty: all. In ascending order when they come from a Ring.
	Conversations []Prefix `json:"conversations,omitempty"`
	Public        string   `json:"public,omitempty"` // the nkey, "U…"; empty for a bearer key
	// TokenHash is keys.HashToken of a bearer key's token. A key has this or Public.
	TokenHash string `json:"token_sha256,omitempty"`
	// Generation is set only in the entries of built-in keys: see HasBuiltInToken.
	Generation uint64 `json:"generation,omitempty"`
	// Created is in UTC and whole milliseconds. The Ring sets it.
	Created time.Time `json:"created"`
}

// Pattern is the user of nats.conf that says what the key may do: that of its role, or
// PatternLimited.
func (k Key) Pattern() string {
	if len(k.Conversations) > 0 {
		return PatternLimited
	}
	return string(k.Role)
}

// PatternLimited is the one of services that are limited to some conversations.
const PatternLimited = "limited"

// Patterns lists all that keys can have.
func Patterns() []string {
	all := []string{PatternLimited}
	for _, role := range Roles() {
		all = append(all, string(role))
	}
	return all
}

// Rights says what the key may do, for people: "service of engine, tool, for
// conversations that begin with acme-".
func (k Key) Rights() string {
	text := string(k.Role)
	if len(k.Categories) > 0 {
		text += " of " + joinComma(k.Categories)
	}
	if len(k.Conversations) > 0 {
		text += ", for conversations that begin with " + joinComma(k.Conversations)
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

// The bounds of one key. Each category with each prefix is two lines of its permissions,
// which go to the server at each login, in a message of at most 1 MB.
const (
	MaxCategories    = 64
	MaxConversations = 64
	MaxPairs         = 512 // of a category and a prefix
)

// Validate checks a new key. The error wraps ErrInvalid.
func (k Key) Validate() error {
	if err := k.validateStored(); err != nil {
		return err
	}
	if err := k.validateCategories(); err != nil {
		return err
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
		// Not quoted: it may be the seed.
		return fmt.Errorf("%w: the public key of %q is not a user nkey, which begins with U and has 56 characters", ErrInvalid, k.Name)
	}
	if year := k.Created.UTC().Year(); year < 1 || year > 9999 {
		return fmt.Errorf("%w: %q was created in the year %d, which RFC 3339 cannot represent", ErrInvalid, k.Name, year)
	}
	if len(k.Categories)+len(k.Conversations) > 0 && k.Role != RoleService {
		return fmt.Errorf("%w: %q has the role %s, but only service keys take categories and conversations", ErrInvalid, k.Name, k.Role)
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
	return k.Name == l.Name && k.Role == l.Role && k.Public == l.Public && k.TokenHash == l.TokenHash && k.Generation == l.Generation &&
		slices.Equal(k.Categories, l.Categories) && slices.Equal(k.Conversations, l.Conversations)
}

// normalized is the key as it is kept.
func (k Key) normalized() Key {
	k.Categories = slices.Clip(slices.Clone(k.Categories))
	slices.Sort(k.Categories)
	k.Conversations = slices.Clip(slices.Clone(k.Conversations))
	slices.Sort(k.Conversations)
	k.Created = k.Created.UTC().Truncate(time.Millisecond)
	return k
}

// decode reads the value under a name, which any release may have written. The error never
// quotes the value.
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
	// No restriction is stored as no field. An empty list could mean all or none.
	if k.Categories != nil && len(k.Categories) == 0 || k.Conversations != nil && len(k.Conversations) == 0 {
		return Key{}, errors.New("value has an empty list of categories or conversations")
	}
	return k.normalized(), nil
}

func encode(k Key) ([]byte, error) { return json.Marshal(k) }
