// Package sharelink makes and checks read-only links to one conversation or run. A link is a token for a user
// of its own, so logins, limits and revocation treat it as any other. The link's id proves which
// conversation it is for, and package authcallout gives its user a narrower grant. A record in package
// revocation has its run, its categories, its key and its end. Links of release 0.6 have none. See ADR 0046 and 0051.
package sharelink

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/observability/audit"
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

// Deps holds the dependencies of Links. They are required unless noted otherwise.
type Deps struct {
	// Secret must be the same on all nodes, and known only to them.
	Secret  []byte
	Records *revocation.List
	Keys    Keys
	// External is the same directory, or nil if that is the built-in one.
	External External
	// EarlierCreation returns the time of creation with which the previous kind of directory has signed a
	// conversation's links. It is nil unless those links go on.
	EarlierCreation func(status.ConversationID) time.Time
	// HasNativeListener says that clients can also connect to nats-server's own WebSocket listener.
	HasNativeListener bool
	// KeepsRuns is false if the operator has limited the age of runs.
	KeepsRuns bool
	// RunsKeptUntil returns the time from which a run may be deleted, or any listed run if run is empty.
	// If the run does not exist, it returns the time for one that starts now, with status.ErrRunNotFound.
	RunsKeptUntil func(ctx context.Context, c status.ConversationID, run string, holder status.UserID) (time.Time, error)
	// AuditedLinks returns the audit records of the links that a key has made within MaxLifetime.
	AuditedLinks func(ctx context.Context, key string) ([]audit.Record, error)
	Audit        func(audit.Event)
	Logger       *slog.Logger
}

// Links is a Directory that also admits the user of a link. It is safe for concurrent use.
type Links struct {
	Directory
	deps            Deps
	idKey, tokenKey []byte
	urgent          chan status.ConversationID // for the Watcher
}

var _ directory.Limiter = (*Links)(nil)

// New returns the links of a server.
func New(d Directory, deps Deps) *Links {
	return &Links{
		Directory: d,
		deps:      deps,
		idKey:     sign(deps.Secret, "statuswire link id"),
		tokenKey:  sign(deps.Secret, "statuswire link token"),
		urgent:    make(chan status.ConversationID, maxUrgentReviews),
	}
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

// Issue returns a link with a new id, without storing the record. Its errors are the directory's.
func (l *Links) Issue(ctx context.Context, record revocation.Link) (link Link, err error) {
	link = Link{Conversation: record.Conversation, ExpiresAt: record.Expires}
	created, err := l.creationOf(ctx, record.Conversation)
	if err != nil {
		return Link{}, err
	}
	link.ID = l.idFor(record.Conversation, created, rand.Text()[:nonceLength], limitsOf(record))
	link.Token, err = l.signToken(link)
	link.Path = link.PathTo(record.Run)
	return link, err
}

// idFor binds an id to the conversation that exists now, and to no later one with the same id. It also
// signs the limits, so that a limited link shows nothing where its record is unknown.
func (l *Links) idFor(c status.ConversationID, created time.Time, nonce string, limits directory.Limits) string {
	signed := fmt.Sprintf("%q %q %q %d", nonce, c, l.Generation(c), created.UnixMilli())
	for _, category := range limits.Categories {
		signed += " " + string(category)
	}
	if limits.Run != "" {
		signed += " " + strconv.Quote(limits.Run)
	}
	return (nonce + base32.StdEncoding.EncodeToString(sign(l.idKey, signed)))[:credential.LinkIDLength]
}

// creationOf does not ask an external directory, which has no such times.
func (l *Links) creationOf(ctx context.Context, c status.ConversationID) (time.Time, error) {
	if l.deps.External != nil {
		return time.Time{}, nil
	}
	conversation, err := l.Conversation(ctx, c)
	return conversation.Created, err
}

// IsFor reports whether the id is that of a link to the conversation with these limits, even one that
// has ended.
func (l *Links) IsFor(ctx context.Context, c status.ConversationID, id string, limits directory.Limits) (bool, error) {
	created, err := l.creationOf(ctx, c)
	if errors.Is(err, directory.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	isSignedWith := func(created time.Time) bool {
		signs := func(limits directory.Limits) bool {
			return hmac.Equal([]byte(id), []byte(l.idFor(c, created, id[:min(len(id), nonceLength)], limits)))
		}
		return signs(limits) || signs(directory.Limits{Categories: limits.Categories}) // release 0.9 did not sign the run
	}
	return isSignedWith(created) || l.deps.EarlierCreation != nil && isSignedWith(l.deps.EarlierCreation(c)), nil
}

// Admits implements Directory. A revoked link is refused by its token instead.
func (l *Links) Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	if id, ok := credential.LinkOf(u); ok {
		return l.admitsLink(ctx, c, id)
	}
	admitted, err := l.Directory.Admits(ctx, c, u)
	if admitted {
		l.noteMember(c)
	}
	return admitted, err
}

func (l *Links) admitsLink(ctx context.Context, c status.ConversationID, id string) (bool, error) {
	record, isRecorded := l.deps.Records.Link(id)
	if !isRecorded {
		if admitted, err := l.admitsUnrecorded(ctx, c, id); admitted || err != nil {
			return admitted, err
		}
		if err := l.deps.Records.ConfirmLinks(ctx); err != nil { // another node may just have made it
			return false, err
		}
		record, isRecorded = l.deps.Records.Link(id)
	}
	if !isRecorded || record.End == revocation.LinkOrphaned {
		return false, nil
	}
	if l.isRevoked(record.Maker) { // its record may not say so yet
		if isRevoked, err := l.confirmRevoked(ctx, record.Maker); isRevoked || err != nil {
			return false, err
		}
	}
	isFor, err := l.IsFor(ctx, c, id, limitsOf(record))
	if !isFor || l.deps.External == nil {
		return isFor, err
	}
	return l.keepOrEnd(ctx, record)
}

func (l *Links) admitsUnrecorded(ctx context.Context, c status.ConversationID, id string) (bool, error) {
	if l.unrecordedHaveEnded(c) {
		return false, nil
	}
	isFor, err := l.IsFor(ctx, c, id, directory.Limits{})
	if !isFor || l.deps.External == nil {
		return isFor, err
	}
	return l.keepOrEndUnrecorded(ctx, c)
}

// LimitsOf implements directory.Limiter.
func (l *Links) LimitsOf(u status.UserID) directory.Limits {
	id, isLink := credential.LinkOf(u)
	if !isLink {
		return directory.Limits{}
	}
	record, _ := l.deps.Records.Link(id)
	return limitsOf(record)
}

func limitsOf(record revocation.Link) directory.Limits {
	return directory.Limits{Categories: record.Categories, Run: record.Run}
}

// OfUser implements Directory. The holder of a link must name its conversation.
func (l *Links) OfUser(ctx context.Context, u status.UserID, limit int) ([]status.ConversationID, error) {
	if credential.IsLink(u) {
		return nil, nil
	}
	return l.Directory.OfUser(ctx, u, limit)
}
