package sharelink

import (
	"context"
	"errors"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// An external directory can give a deleted conversation's id to somebody else, without a new generation.
// So a link ends permanently once its conversation is found to be gone.

// External is an external directory. See package cache.
type External interface {
	Affirms(context.Context, directory.Query) (bool, error)
	AdmitsUncached(context.Context, status.ConversationID, status.UserID) (bool, error)
	KnownMembers(status.ConversationID) []status.UserID
}

// maxMembers limits revocation.Link.Members.
const maxMembers = 4

// planEnd notes in a new record how the conversation's deletion will be noticed.
func (l *Links) planEnd(ctx context.Context, record *revocation.Link, shared *Shared) error {
	if l.deps.External == nil {
		return nil
	}
	listed, err := l.deps.External.Affirms(ctx, directory.Query{Conversation: record.Conversation})
	if err != nil {
		return err
	}
	cause := "the directory does not have this conversation"
	remedy := "add it there and make another link"
	if listed {
		// A directory that fails for an unknown id does not claim that it exists.
		if listsAll, _ := l.deps.External.Affirms(ctx, directory.Query{Conversation: directory.MadeUpID}); !listsAll {
			return nil
		}
		cause = "the directory cannot tell when a conversation is deleted"
		remedy = "have it deny unknown ids (with PostgreSQL, set the query directory.conversation)"
	} else if _, err := l.Conversation(ctx, record.Conversation); err != nil {
		return err
	}
	shared.warn("%s, so the link may outlive the conversation and show a later one with its id: %s, "+
		"or run `statuswire share %s --revoke-all` when you delete it", cause, remedy, record.Conversation)
	record.Unlisted = !listed
	record.FollowsMembers = true
	record.Members = l.withKnownMembers(ctx, *record)
	return nil
}

// withKnownMembers returns the link's members, and others who have access now.
func (l *Links) withKnownMembers(ctx context.Context, link revocation.Link) []status.UserID {
	members := slices.Clone(link.Members)
	for _, user := range l.deps.External.KnownMembers(link.Conversation) {
		if len(members) >= maxMembers || slices.Contains(members, user) {
			continue
		}
		// After an error, the next review tries again.
		if ok, _ := l.deps.External.Affirms(ctx, directory.Query{Conversation: link.Conversation, User: user}); ok {
			members = append(members, user)
		}
	}
	return members
}

// whyOrphaned returns "" unless the link's conversation is gone.
func (l *Links) whyOrphaned(ctx context.Context, link revocation.Link) (string, error) {
	if !link.Unlisted {
		if listed, err := l.deps.External.Affirms(ctx, directory.Query{Conversation: link.Conversation}); err != nil || !listed {
			return "the conversation has left the directory", err
		}
	}
	if len(link.Members) == 0 {
		return "", nil
	}
	for _, user := range link.Members {
		if ok, err := l.deps.External.Affirms(ctx, directory.Query{Conversation: link.Conversation, User: user}); err != nil || ok {
			return "", err
		}
	}
	return "the conversation's known members have all lost access", nil
}

// keepOrEnd ends a link whose conversation is gone, and reports whether it goes on.
func (l *Links) keepOrEnd(ctx context.Context, link revocation.Link) (bool, error) {
	reason, err := l.whyOrphaned(ctx, link)
	if err != nil || reason == "" {
		return err == nil, err
	}
	err = l.deps.Records.EndLinks(ctx, revocation.LinkOrphaned, link)
	l.reportEnd(link.Conversation, credential.LinkUser(link.ID), reason, err)
	return false, nil
}

// keepOrEndUnrecorded is keepOrEnd for all of a conversation's links that have no record.
func (l *Links) keepOrEndUnrecorded(ctx context.Context, c status.ConversationID) (bool, error) {
	reason, err := l.whyOrphaned(ctx, revocation.Link{Conversation: c})
	if err != nil || reason == "" {
		return err == nil, err
	}
	if _, err := l.Conversation(ctx, c); !errors.Is(err, directory.ErrNotFound) { // directory.accept_unknown
		return err == nil, err
	}
	user := credential.UnrecordedLinksUser(c)
	l.reportEnd(c, user, reason, l.revokeUser(ctx, user, "directory"))
	return false, nil
}

func (l *Links) reportEnd(c status.ConversationID, user status.UserID, reason string, err error) {
	if err != nil {
		l.deps.Logger.Warn("failed to end a link whose conversation is gone; the next check tries again", "conversation", string(c), "error", err)
		return
	}
	l.deps.Audit(audit.Event{Kind: audit.KindLinkRevoked, Conversation: c, User: user, Reason: reason})
}
