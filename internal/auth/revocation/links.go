package revocation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

const (
	// A record's key has only the beginning of the link's id. There are 32,768 such keys.
	linkKeyPrefix = "link."
	linkKeyLength = 3
	// maxLinkBytes bounds the memory that services can take on every node.
	maxLinkBytes = 16 << 20
)

// ErrNoRoomForLink means that another link has the record's key, or that the records are too large.
var ErrNoRoomForLink = errors.New("the server has too many links that have not expired: wait until some expire, and give new links a shorter life")

// LinkEnd says why a link has ended before its expiry.
type LinkEnd string

// The ends of a link.
const (
	LinkRevoked  LinkEnd = "revoked"
	LinkOrphaned LinkEnd = "orphaned" // its run was deleted, or its conversation has left an external directory
)

// Link is the record of a read-only link. It has no secret. See package sharelink.
type Link struct {
	ID           string                `json:"id"`
	Conversation status.ConversationID `json:"conversation"`
	Generation   string                `json:"generation,omitempty"`
	Run          string                `json:"run,omitempty"`        // the link shows only this run and its steps
	Categories   []status.Category     `json:"categories,omitempty"` // empty means all
	Expires      time.Time             `json:"expires"`
	End          LinkEnd               `json:"end,omitempty"`
	Maker        LinkMaker             `json:"maker,omitzero"` // zero for a built-in key, and before release 0.10

	// Unlisted means that only directory.accept_unknown made the conversation exist.
	Unlisted bool `json:"unlisted,omitempty"`
	// FollowsMembers means that the directory cannot report the conversation's deletion. Members then has
	// some of the users whom it has admitted.
	FollowsMembers bool            `json:"follows_members,omitempty"`
	Members        []status.UserID `json:"members,omitempty"`
}

// LinkMaker identifies a named key. A rotation does not change it, but a later key with the name has another time.
type LinkMaker struct {
	Name          string `json:"name"`
	CreatedMillis int64  `json:"created_ms"`
}

func (k *Link) bytes() int {
	data, _ := json.Marshal(k) // it was decoded from JSON
	return len(data)
}

func linkKey(id string) string { return linkKeyPrefix + id[:min(len(id), linkKeyLength)] }

// Link returns the record of a link. An unreadable one counts as revoked, so that corruption never
// restores access.
func (l *List) Link(id string) (Link, bool) {
	switch e := l.bucket.Get(linkKey(id)); {
	case e.State == kvcache.Broken:
		return Link{ID: id, End: LinkRevoked}, true
	case e.State == kvcache.Live && e.Value.Link.ID == id:
		return *e.Value.Link, true
	}
	return Link{}, false
}

// ConfirmLinks waits until this node has the records that any node has written. Errors: ErrUnavailable.
func (l *List) ConfirmLinks(ctx context.Context) error { return translate(l.bucket.Confirm(ctx)) }

// LinksOf returns the active links of a conversation, under every spelling of its id.
func (l *List) LinksOf(c status.ConversationID) []Link {
	key := directory.SpellingKey(string(c))
	return l.activeLinks(func(x *index) map[string]*Link { return x.byConversation[key] })
}

// LinksTo returns the active links that open a run.
func (l *List) LinksTo(c status.ConversationID, run string) []Link {
	return l.activeLinks(func(x *index) map[string]*Link { return x.byRun[runKey{c, run}] })
}

// LinkMakers returns the named keys that have links whose records have not ended.
func (l *List) LinkMakers() (makers []LinkMaker) {
	l.readIndex(func(x *index) { makers = slices.Collect(maps.Keys(x.byMaker)) })
	return makers
}

// LinksBy returns a key's links whose records have not ended. That includes links whose user is revoked,
// because an operator can undo that.
func (l *List) LinksBy(maker LinkMaker) (links []Link) {
	l.readIndex(func(x *index) {
		for _, link := range x.byMaker[maker] {
			links = append(links, *link)
		}
	})
	return links
}

// HasLinkWithoutMembers reports whether an active link follows members, and knows none yet.
func (l *List) HasLinkWithoutMembers(c status.ConversationID) bool {
	return len(l.activeLinks(func(x *index) map[string]*Link { return x.withoutMembers[c] })) > 0
}

func (l *List) activeLinks(find func(*index) map[string]*Link) (links []Link) {
	l.readIndex(func(x *index) {
		for _, link := range find(x) {
			if link.End == "" && time.Now().Before(link.Expires) {
				links = append(links, *link)
			}
		}
	})
	return slices.DeleteFunc(links, func(link Link) bool { return l.Revoked(credential.LinkUser(link.ID), "", time.Time{}) })
}

// LinkedConversations returns the conversations that have the record of a link.
func (l *List) LinkedConversations() []status.ConversationID {
	all := map[status.ConversationID]bool{}
	l.readIndex(func(x *index) {
		for key := range x.byRun {
			all[key.conversation] = true
		}
	})
	return slices.Collect(maps.Keys(all))
}

// AddLink stores a new record. Errors: ErrNoRoomForLink, ErrUnavailable.
func (l *List) AddLink(ctx context.Context, link Link) error {
	_, err := l.edit(ctx, linkKey(link.ID), func(current *entry) (decision, error) {
		switch {
		case current.State == kvcache.Live && current.Value.Link.ID == link.ID: // an earlier try has succeeded
			return decision{Next: current.Value}, nil
		case current.State != kvcache.Absent || !l.hasRoomForLinks():
			return decision{}, ErrNoRoomForLink
		}
		return decision{Write: true, Next: stored{Link: &link}}, nil
	})
	return err
}

func (l *List) hasRoomForLinks() (ok bool) {
	l.readIndex(func(x *index) { ok = x.linkBytes < maxLinkBytes })
	return ok
}

// EndLinks ends links permanently. Errors: ErrUnavailable.
func (l *List) EndLinks(ctx context.Context, end LinkEnd, links ...Link) error {
	return l.editLinks(ctx, links, func(link *Link) { link.End = cmp.Or(link.End, end) })
}

// SetLinkMembers replaces Link.Members. Errors: ErrNoRoomForLink, ErrUnavailable.
func (l *List) SetLinkMembers(ctx context.Context, link Link, members []status.UserID) error {
	if !l.hasRoomForLinks() {
		return ErrNoRoomForLink
	}
	return l.editLinks(ctx, []Link{link}, func(link *Link) { link.Members = members })
}

func (l *List) editLinks(ctx context.Context, links []Link, change func(*Link)) error {
	keys := make([]string, len(links))
	for i, link := range links {
		keys[i] = linkKey(link.ID)
	}
	errs := l.bucket.EditMany(ctx, keys, func(i int, current *entry) (decision, error) {
		if current.State != kvcache.Live || current.Value.Link.ID != links[i].ID {
			return decision{Next: current.Value}, nil
		}
		next := stored{Link: new(*current.Value.Link)}
		change(next.Link)
		return decision{Write: !next.equal(current.Value), Next: next}, nil
	})
	return translate(cmp.Or(errs...))
}

// OnLinkChange is like OnChange, for a record that is added or changed.
func (l *List) OnLinkChange(f func(Link)) {
	l.bucket.OnChange(func(key string) {
		if e := l.bucket.Get(key); strings.HasPrefix(key, linkKeyPrefix) && e.State == kvcache.Live {
			f(*e.Value.Link)
		}
	})
}

func (l *List) isRevokedLink(user status.UserID) bool {
	id, isLink := credential.LinkOf(user)
	if !isLink {
		return false
	}
	link, _ := l.Link(id)
	return link.End == LinkRevoked
}
