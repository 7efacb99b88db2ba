// Package sharelink makes and checks read-only links to one conversation. A link is a token for a user
// of its own, so logins, limits and revocation treat it as any other. Nothing is stored: the link's id
// proves which conversation it is for. Package authcallout gives that user a narrower grant. See ADR 0046.
package sharelink

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// The lifetime of a link.
const (
	DefaultLifetime = 7 * 24 * time.Hour
	MaxLifetime     = 90 * 24 * time.Hour
)

// nonceLength is the random beginning of an id. The rest is its signature.
const nonceLength = 12

// Directory is the server's directory.
type Directory interface {
	Admits(context.Context, status.ConversationID, status.UserID) (bool, error)
	Categories(context.Context, status.ConversationID) ([]status.Category, error)
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
	Conversation(context.Context, status.ConversationID) (directory.Conversation, error)
	Generation(status.ConversationID) string
}

// Links is a Directory that also admits the user of a link. It is safe for concurrent use.
type Links struct {
	Directory
	idKey, tokenKey []byte
}

// New returns the links of a server. secret must be the same on all nodes, and known only to them.
func New(d Directory, secret []byte) *Links {
	return &Links{d, sign(secret, "statuswire link id"), sign(secret, "statuswire link token")}
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Link is a new link.
type Link struct {
	ID           string                `json:"link"` // not secret
	Conversation status.ConversationID `json:"conversation"`
	ExpiresAt    time.Time             `json:"expires_at"`
	Token        string                `json:"token"`
	Path         string                `json:"path"`
}

// PathTo returns the path of the link's page, which opens a run, or lists them all if run is empty.
// Browsers send the fragment to no server.
func (l Link) PathTo(run string) string {
	fragment := url.Values{"conversation": {string(l.Conversation)}, "token": {l.Token}}
	if run != "" {
		fragment.Set("run", run)
	}
	return "/share#" + fragment.Encode()
}

// Create returns a link. Its errors are the directory's.
func (l *Links) Create(ctx context.Context, c status.ConversationID, run string, expires time.Time) (link Link, err error) {
	link = Link{Conversation: c, ExpiresAt: expires.UTC().Truncate(time.Second)}
	if link.ID, err = l.idFor(ctx, c, rand.Text()[:nonceLength]); err != nil {
		return Link{}, err
	}
	link.Token, err = l.signToken(link)
	link.Path = link.PathTo(run)
	return link, err
}

// idFor binds an id to the conversation that exists now, and to no later one with the same id.
func (l *Links) idFor(ctx context.Context, c status.ConversationID, nonce string) (string, error) {
	conversation, err := l.Conversation(ctx, c)
	if err != nil {
		return "", err
	}
	signature := sign(l.idKey, fmt.Sprintf("%q %q %q %d", nonce, c, l.Generation(c), conversation.Created.UnixMilli()))
	return (nonce + base32.StdEncoding.EncodeToString(signature))[:credential.LinkIDLength], nil
}

// IsFor reports whether the id is that of a link to the conversation, even an expired or revoked one.
func (l *Links) IsFor(ctx context.Context, c status.ConversationID, id string) (bool, error) {
	want, err := l.idFor(ctx, c, id[:min(len(id), nonceLength)])
	if errors.Is(err, directory.ErrNotFound) {
		return false, nil
	}
	return err == nil && hmac.Equal([]byte(id), []byte(want)), err
}

// Admits implements Directory.
func (l *Links) Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	if id, ok := credential.LinkOf(u); ok {
		return l.IsFor(ctx, c, id)
	}
	return l.Directory.Admits(ctx, c, u)
}

// OfUser implements Directory. The holder of a link must name its conversation.
func (l *Links) OfUser(ctx context.Context, u status.UserID, limit int) ([]status.ConversationID, error) {
	if credential.IsLink(u) {
		return nil, nil
	}
	return l.Directory.OfUser(ctx, u, limit)
}
