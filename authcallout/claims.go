package authcallout

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// nativeInbox returns a client's inbox prefix on nats-server's own WebSocket listener, where all
// clients share one space of subjects. The user id is not part of the first token, so that a user
// named "edge" cannot receive the edge service's replies.
func (o Options) nativeInbox(user status.UserID, token string) string {
	prefix := status.ReplyUser + "." + user.Token()
	if o.NativeInboxPerToken {
		return fmt.Sprintf("%s.%x", prefix, sha256.Sum256([]byte(token)))
	}
	return prefix
}

// privateInbox returns the subjects on which the client may receive replies. Behind the
// gateway, inboxes are local to the socket, so the default inbox prefix is safe.
func (g grant) privateInbox() string {
	if g.connectionType == jwt.ConnectionTypeWebsocket {
		return g.nativeInbox + ".>"
	}
	return status.ReplyDefault + ".>"
}

// allCategories returns the permission for a conversation's statuses. A subscription may end in "*"
// or ">". The gateway treats them alike, but nats-server accepts ">" only if the permission has it.
func (g grant) allCategories(id status.ConversationID) string {
	subjects := status.ConversationSubjects(id)
	if g.connectionType == jwt.ConnectionTypeWebsocket {
		return strings.TrimSuffix(subjects, "*") + ">"
	}
	return subjects
}

// clientQueueGroups is a permission suffix that allows only the queue groups reserved for
// browsers. The gateway adds this prefix itself (internal/delivery/fanout/group.go). On
// nats-server's own listener the client must use it, which keeps it out of the queue groups of
// services.
const clientQueueGroups = " browsers.>"

// grant is the access given to one connection.
type grant struct {
	user          status.UserID
	expires       time.Time
	conversations []status.ConversationID
	limits        directory.Limits // of a read-only link
	// connectionType is the only connection type for which the grant is valid.
	connectionType string
	nativeInbox    string // set for jwt.ConnectionTypeWebsocket
}

// expiry returns the earlier of the token's expiry and the end of the grant's lifetime, rounded
// down to whole seconds as JWTs require.
func expiry(now time.Time, tokenExpiry time.Time, lifetime time.Duration) (time.Time, error) {
	end := now.Add(lifetime)
	if !tokenExpiry.IsZero() && tokenExpiry.Before(end) {
		end = tokenExpiry
	}
	if end = end.Truncate(time.Second); !end.After(now) {
		return time.Time{}, identity.ErrExpired
	}
	return end, nil
}

// claims converts the grant to user JWT claims (jwt/v2). userNkey is the key that nats-server
// generated for this connection.
func (o Options) claims(userNkey string, g grant) *jwt.UserClaims {
	c := jwt.NewUserClaims(userNkey)
	c.Name = string(g.user)
	c.Audience = o.Account
	c.Expires = g.expires.Unix()
	c.AllowedConnectionTypes = jwt.StringList{g.connectionType}
	c.Limits.Subs = int64(o.MaxSubscriptions)
	c.Limits.Payload = int64(o.MaxPayloadBytes)
	c.Tags = jwt.TagList{
		fmt.Sprintf("categories:%d", o.MaxCategories),
		fmt.Sprintf("changes:%d", o.ChangesPerMinute),
		fmt.Sprintf("categories_per_conversation:%d", o.MaxCategoriesPerConversation),
	}
	if !o.CountWildcards {
		c.Tags.Add(session.ExemptWildcardsTag)
	}
	// An empty allow list would allow everything; these are never empty.
	c.Sub.Allow = jwt.StringList{g.privateInbox()}
	c.Pub.Allow = jwt.StringList{status.GatewaySubscriptions, status.GatewayToken, status.GatewayOptions}
	if credential.IsLink(g.user) {
		g.allowWatching(&c.Permissions)
		for _, category := range g.limits.Categories {
			c.Tags.Add(session.LinkCategoryTag + string(category))
		}
		if g.limits.Run != "" {
			c.Tags.Add(session.LinkRunTag(g.limits.Run))
		}
		return c
	}
	if g.connectionType != jwt.ConnectionTypeWebsocket { // only the gateway serves the latest feed
		c.Sub.Allow = append(c.Sub.Allow, status.LatestSubject(g.user))
	}
	for _, id := range g.conversations {
		c.Sub.Allow = append(c.Sub.Allow, g.allCategories(id), status.PresenceSubject(id))
		if g.connectionType == jwt.ConnectionTypeWebsocket {
			c.Sub.Allow = append(c.Sub.Allow, g.allCategories(id)+clientQueueGroups, status.PresenceSubject(id)+clientQueueGroups)
			c.Pub.Allow = append(c.Pub.Allow, status.EdgeSubject(id, status.EdgeRun)) // the gateway derives this from the rest
		}
		for _, verb := range status.EdgeVerbs() {
			c.Pub.Allow = append(c.Pub.Allow, status.EdgeSubject(id, verb))
		}
	}
	return c
}

// allowWatching adds the permissions of a read-only link. Reading and cancelling a run have the same
// subject, so the run service tells them apart, by the grant's user.
func (g grant) allowWatching(p *jwt.Permissions) {
	for _, id := range g.conversations {
		p.Sub.Deny.Add(g.allCategories(id) + " >") // in a queue group, it would take statuses from the members
		p.Pub.Allow.Add(status.EdgeSubject(id, status.EdgeRun))
		if g.connectionType == jwt.ConnectionTypeWebsocket && g.limits.Run != "" { // nats-server cannot tell one run's statuses from another's
			continue
		}
		if g.connectionType == jwt.ConnectionTypeWebsocket && len(g.limits.Categories) > 0 { // only the gateway filters wildcards and history
			for _, category := range g.limits.Categories {
				p.Sub.Allow.Add(status.Subject(id, category))
			}
			continue
		}
		p.Sub.Allow.Add(g.allCategories(id))
		p.Pub.Allow.Add(status.EdgeSubject(id, status.EdgeHistory))
		if g.connectionType != jwt.ConnectionTypeWebsocket { // without the gateway, a join names no user, and its reply has presence
			p.Pub.Allow.Add(status.EdgeSubject(id, status.EdgeJoin))
		}
	}
}
