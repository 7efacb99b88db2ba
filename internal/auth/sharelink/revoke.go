package sharelink

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// ErrNoSuchLink means that a link is not one of the conversation's.
var ErrNoSuchLink = errors.New("the conversation has no such link")

// Revoke ends a link, whether or not its conversation exists. by is the name of the key.
func (l *Links) Revoke(ctx context.Context, c status.ConversationID, id, by string) error {
	if err := l.deps.Records.ConfirmLinks(ctx); err != nil {
		return err
	}
	record, isRecorded := l.deps.Records.Link(id)
	if !isRecorded {
		return l.revokeUnrecorded(ctx, c, id, by)
	}
	if record.Conversation != c {
		return ErrNoSuchLink
	}
	return l.revokeUser(ctx, credential.LinkUser(id), by) // this also applies if the record has ended, or is lost
}

func (l *Links) revokeUnrecorded(ctx context.Context, c status.ConversationID, id, by string) error {
	switch isFor, err := l.IsFor(ctx, c, id, directory.Limits{}); {
	case err != nil:
		return err
	case isFor:
		return l.revokeUser(ctx, credential.LinkUser(id), by)
	}
	if _, err := l.creationOf(ctx, c); !errors.Is(err, directory.ErrNotFound) || l.Generation(c) == "" {
		return ErrNoSuchLink
	}
	// The conversation was deleted, so the id cannot be checked, but a restore would bring its links back.
	key, err := l.keyNamed(by)
	switch {
	case err != nil:
		return err
	case len(key.Conversations) > 0: // the id may be another tenant's
		return l.revokeUser(ctx, credential.UnrecordedLinksUser(c), by)
	}
	return l.revokeUser(ctx, credential.LinkUser(id), by)
}

// RevokeAll ends all links of a conversation, whether or not it exists, and returns how many of them had a
// record. Links that are made later work.
func (l *Links) RevokeAll(ctx context.Context, c status.ConversationID, by string) (int, error) {
	if err := l.deps.Records.ConfirmLinks(ctx); err != nil {
		return 0, err
	}
	links := slices.DeleteFunc(l.deps.Records.LinksOf(c), func(link revocation.Link) bool { return link.Conversation != c })
	if err := l.deps.Records.EndLinks(ctx, revocation.LinkRevoked, links...); err != nil {
		return 0, err
	}
	return len(links), l.revokeUser(ctx, credential.UnrecordedLinksUser(c), by)
}

// EndWithRuns ends the links to runs that are being deleted. It may be repeated.
func (l *Links) EndWithRuns(ctx context.Context, c status.ConversationID, runs []string) error {
	if err := l.deps.Records.ConfirmLinks(ctx); err != nil {
		return err
	}
	var links []revocation.Link
	for _, run := range runs {
		links = append(links, l.deps.Records.LinksTo(c, run)...)
	}
	return l.endAll(ctx, revocation.LinkOrphaned, links, "the run was deleted")
}

func (l *Links) revokeUser(ctx context.Context, user status.UserID, by string) error {
	now := time.Now()
	_, err := l.deps.Records.Take(ctx, revocation.Entry{User: user, Before: now, Until: now.Add(MaxLifetime), By: by})
	return err
}

func (l *Links) unrecordedHaveEnded(c status.ConversationID) bool {
	return l.deps.Records.Revoked(credential.UnrecordedLinksUser(c), "", time.Time{})
}
