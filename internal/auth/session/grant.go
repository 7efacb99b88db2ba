package session

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/status"
)

// Grant is a signed user JWT with its permissions compiled. It is the sole authority on what a
// session may do. It is immutable and safe for concurrent use; renewals and Without create new
// grants.
type Grant struct {
	// User is the grant's holder, from the JWT's name.
	User status.UserID
	// Expires is when the grant expires. The zero time means never.
	Expires time.Time
	// MaxSubscriptions and MaxPayloadBytes are per-connection limits; -1 means unlimited.
	MaxSubscriptions int
	MaxPayloadBytes  int
	// MaxCategories and MaxChanges come from the tags categories:N and changes:N. They limit
	// the categories per connection and the user's subscription changes per minute. 0 means
	// that the tag is absent, and -1 means unlimited.
	MaxCategories int
	MaxChanges    int
	// MaxCategoriesPerConversation comes from the tag categories_per_conversation:N, with the
	// same special values.
	MaxCategoriesPerConversation int
	// ExemptWildcards comes from ExemptWildcardsTag.
	ExemptWildcards bool
	// Conversations lists the conversations in which the holder may subscribe, sorted.
	Conversations []status.ConversationID
	// LinkRun comes from LinkRunTag. If it is set, the holder receives only the statuses of that run and its steps.
	LinkRun string

	sub, pub permissions

	// denied holds the last token of each subject in the subscribe deny list.
	denied []string

	// linkCategories comes from LinkCategoryTag.
	linkCategories []string

	removed []status.ConversationID // removed by Without, although sub and pub still allow them
}

// ExemptWildcardsTag applies a grant's limits on categories only to those that a client names.
const ExemptWildcardsTag = "wildcards:exempt"

// grantOverheadBytes estimates a grant's memory apart from its conversations and permissions.
const grantOverheadBytes = 512

// Bytes returns a conservative estimate of the grant's memory use. The JWT itself is not
// retained.
func (g *Grant) Bytes() int {
	n := grantOverheadBytes + len(g.User) + len(g.LinkRun) + g.sub.bytes() + g.pub.bytes()
	for _, all := range [][]status.ConversationID{g.Conversations, g.removed} {
		for _, c := range all {
			n += len(c) + int(unsafe.Sizeof(c))
		}
	}
	return n
}

// Without returns a copy of the grant that excludes the given conversations. It restricts
// access until a new JWT is issued.
func (g *Grant) Without(lost []status.ConversationID) *Grant {
	rest := *g
	isLost := func(c status.ConversationID) bool { return slices.Contains(lost, c) }
	rest.Conversations = slices.DeleteFunc(slices.Clone(g.Conversations), isLost)
	rest.removed = slices.Concat(g.removed, lost)
	return &rest
}

// GrantOf compiles user JWT claims without validating them. They need not be signed.
func GrantOf(claims *jwt.UserClaims) (*Grant, error) {
	var err error
	g := &Grant{
		User:             status.UserID(strings.Clone(claims.Name)),
		MaxSubscriptions: int(claims.NatsLimits.Subs),
		MaxPayloadBytes:  int(claims.NatsLimits.Payload),
	}
	if claims.Expires != 0 {
		g.Expires = time.Unix(claims.Expires, 0)
	}
	for _, subject := range claims.Sub.Allow {
		if c, ok := status.ConversationOf(subject); ok {
			g.Conversations = append(g.Conversations, c)
		}
	}
	slices.Sort(g.Conversations)
	g.Conversations = packIDs(slices.Compact(g.Conversations))
	if g.sub, err = compile(claims.Sub, g.Conversations, subscriptionSubjects, subscriptionConversation); err != nil {
		return nil, fmt.Errorf("user JWT, subscribe permissions: %w", err)
	}
	if g.pub, err = compile(claims.Pub, g.Conversations, requestSubjects, requestConversation); err != nil {
		return nil, fmt.Errorf("user JWT, publish permissions: %w", err)
	}
	for _, entry := range claims.Sub.Deny {
		subject, _, _ := strings.Cut(entry, " ")
		g.denied = append(g.denied, strings.Clone(subject[strings.LastIndexByte(subject, '.')+1:]))
	}
	g.linkCategories = linkCategoriesOf(claims.Tags)
	if g.LinkRun, err = linkRunOf(claims.Tags); err != nil {
		return nil, fmt.Errorf("user JWT: %w", err)
	}
	g.MaxCategories = tagNumber(claims.Tags, "categories")
	g.MaxCategoriesPerConversation = tagNumber(claims.Tags, "categories_per_conversation")
	g.ExemptWildcards = slices.Contains(claims.Tags, ExemptWildcardsTag)
	g.MaxChanges = tagNumber(claims.Tags, "changes")
	return g, nil
}

// tagNumber returns N from the tag name:N, or 0 if the tag is absent or not a number.
func tagNumber(tags jwt.TagList, name string) int {
	for _, tag := range tags {
		value, ok := strings.CutPrefix(tag, name+":")
		if !ok {
			continue
		}
		if n, err := strconv.Atoi(value); err == nil {
			return max(n, -1)
		}
	}
	return 0
}

// CanSubscribe reports whether a SUB to subject is allowed, in the given queue group unless
// that is "". It matches nats-server's decision for the same JWT, except for latest feeds and
// LinkCategoryTag.
func (g *Grant) CanSubscribe(subject, queue string) bool {
	if IsLatest(subject) {
		return g.canSubscribeLatest(subject, queue)
	}
	return !g.isRemoved(subject, subscriptionConversation) && !g.linkHides(subject) && g.sub.subscribe(subject, queue)
}

// Filters reports whether an allowed subscription may match denied subjects, in which case each
// message must be checked with CanReceive.
func (g *Grant) Filters() bool { return g.sub.deny != nil || g.linkCategories != nil }

// ReceivesAll reports whether the grant covers every category of the conversation. It ignores
// LinkCategoryTag, because the run service limits a link by itself.
func (g *Grant) ReceivesAll(c status.ConversationID) bool {
	return g.CanSubscribe(status.ConversationSubjects(c), "") && !g.deniesCategory(c)
}

func (g *Grant) deniesCategory(c status.ConversationID) bool {
	return slices.ContainsFunc(g.denied, func(category string) bool {
		return !g.CanReceive(status.Subject(c, status.Category(category)), "")
	})
}

// HidesRuns reports whether a deny rule would keep the user from reading the conversation's runs,
// even if the grant covered the conversation.
func (g *Grant) HidesRuns(c status.ConversationID) bool {
	return g.deniesCategory(c) || !g.pub.receive(status.EdgeSubject(c, status.EdgeHistory), "")
}

// HasDenyRules reports whether the grant denies any subject, for subscribing or publishing.
func (g *Grant) HasDenyRules() bool { return g.sub.deny != nil || g.pub.deny != nil }

// CanReceive reports whether a message on subject may be delivered to a subscription, in the
// given queue group unless that is "". It matches nats-server's decision for the same JWT, except for
// LinkCategoryTag.
func (g *Grant) CanReceive(subject, queue string) bool {
	return !g.linkHides(subject) && g.sub.receive(subject, queue)
}

// CanPublish reports whether a PUB to subject is allowed. It matches nats-server's decision for
// the same JWT.
func (g *Grant) CanPublish(subject string) bool {
	return !g.isRemoved(subject, requestConversation) && g.pub.publish(subject)
}

// isRemoved reports whether the subject belongs to a conversation removed by Without.
func (g *Grant) isRemoved(subject string, conversationOf func(string) (status.ConversationID, bool)) bool {
	if len(g.removed) == 0 {
		return false
	}
	c, ok := conversationOf(subject)
	return ok && slices.Contains(g.removed, c)
}

// Covers reports whether the grant includes the conversation.
func (g *Grant) Covers(c status.ConversationID) bool {
	_, ok := g.Index(c)
	return ok
}

// Index returns the conversation's index in Conversations and whether it is present.
func (g *Grant) Index(c status.ConversationID) (int, bool) {
	return slices.BinarySearch(g.Conversations, c)
}

// Expired reports whether the grant has expired at now.
func (g *Grant) Expired(now time.Time) bool {
	return !g.Expires.IsZero() && !now.Before(g.Expires)
}
