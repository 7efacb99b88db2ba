package audit

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/status"
)

// Kind is the type of an event. It is the last token of the subject, audit.<kind> or
// audit.admin.<kind>. Its values are stable.
type Kind string

// The kinds of the stream AUDIT.
const (
	KindDenied   Kind = "denied"   // a login was denied
	KindRefused  Kind = "refused"  // a subscription, publish or request outside the grant
	KindLimited  Kind = "limited"  // a limit was hit
	KindSlow     Kind = "slow"     // a connection was closed because it read too slowly
	KindClosed   Kind = "closed"   // a connection was closed for a protocol violation
	KindOverflow Kind = "overflow" // events that are only counted; created by the Recorder
	KindOther    Kind = "other"    // any unknown kind
)

// The kinds of the stream AUDIT_ADMIN: administrative actions, their effects, and storage
// failures. These events are never aggregated.
const (
	KindConversationCreated Kind = "conversation_created"
	KindConversationChanged Kind = "conversation_changed" // changed by an import
	KindConversationDeleted Kind = "conversation_deleted"
	KindMemberAdded         Kind = "member_added"
	KindMemberRemoved       Kind = "member_removed"
	KindCategoryAdded       Kind = "category_added"
	KindCategoryRetired     Kind = "category_retired"
	KindSessionsEnded       Kind = "sessions_ended" // all sessions of a user
	KindKeyCreated          Kind = "key_created"
	KindKeyRotated          Kind = "key_rotated"
	KindKeyEnded            Kind = "key_ended"
	KindUserBlocked         Kind = "user_blocked"
	KindUserUnblocked       Kind = "user_unblocked"
	KindTokenRevoked        Kind = "token_revoked" // one token, or a user's tokens
	KindTokenRestored       Kind = "token_restored"
	KindLinkCreated         Kind = "link_created" // a read-only link
	KindLinkRevoked         Kind = "link_revoked"
	KindNodeRemoved         Kind = "node_removed" // a node was removed from the cluster
	KindKicked              Kind = "kicked"       // a single session was kicked
	KindRevoked             Kind = "revoked"      // a connection lost access, and its subscriptions ended
	KindBackupTaken         Kind = "backup_taken"
	KindRestored            Kind = "restored" // a backup was restored
	KindRunCancelled        Kind = "run_cancel_requested"
	KindRunAnswered         Kind = "run_answered"
	KindRunEnded            Kind = "run_ended" // by an operator
	KindRunDeleted          Kind = "run_deleted"
	KindConversationRead    Kind = "conversation_read" // history or runs were read
	KindStatusPublished     Kind = "status_published"  // by an operator
	KindStorage             Kind = "storage"           // a stream failed or recovered
)

// Kinds lists the kinds of the stream AUDIT.
func Kinds() []Kind {
	return []Kind{KindDenied, KindRefused, KindLimited, KindSlow, KindClosed, KindOverflow, KindOther}
}

// AdminKinds lists the kinds of the stream AUDIT_ADMIN.
func AdminKinds() []Kind {
	return []Kind{
		KindConversationCreated, KindConversationChanged, KindConversationDeleted,
		KindMemberAdded, KindMemberRemoved, KindCategoryAdded, KindCategoryRetired,
		KindSessionsEnded, KindKeyCreated, KindKeyRotated, KindKeyEnded,
		KindUserBlocked, KindUserUnblocked, KindTokenRevoked, KindTokenRestored, KindLinkCreated, KindLinkRevoked,
		KindBackupTaken, KindRestored, KindNodeRemoved, KindKicked, KindRevoked, KindRunCancelled, KindRunAnswered, KindRunEnded, KindRunDeleted,
		KindConversationRead, KindStatusPublished, KindStorage,
	}
}

// classify reports whether k is a known kind, and whether it is an administrative action.
func (k Kind) classify() (known, isAction bool) {
	switch k {
	case KindDenied, KindRefused, KindLimited, KindSlow, KindClosed, KindOverflow, KindOther:
		return true, false
	case KindConversationCreated, KindConversationChanged, KindConversationDeleted,
		KindMemberAdded, KindMemberRemoved, KindCategoryAdded, KindCategoryRetired,
		KindSessionsEnded, KindKeyCreated, KindKeyRotated, KindKeyEnded,
		KindUserBlocked, KindUserUnblocked, KindTokenRevoked, KindTokenRestored, KindLinkCreated, KindLinkRevoked,
		KindBackupTaken, KindRestored, KindNodeRemoved, KindKicked, KindRevoked, KindRunCancelled, KindRunAnswered, KindRunEnded, KindRunDeleted,
		KindConversationRead, KindStatusPublished, KindStorage:
		return true, true
	}
	return false, false
}

// isAction reports whether the kind belongs to the stream AUDIT_ADMIN.
func (k Kind) isAction() bool {
	_, isAction := k.classify()
	return isAction
}

// subject returns the subject for records of this kind.
func (k Kind) subject() string {
	if k.isAction() {
		return "audit.admin." + string(k)
	}
	return "audit." + string(k)
}

// Event is a single audit event. Fields that do not apply stay empty. Callers must not put a
// token in any field. Text that looks like a JWT or an nkey seed is redacted anyway, because a
// client can put one in a subject.
type Event struct {
	Time         time.Time // zero means now
	Kind         Kind
	User         status.UserID // authenticated user; never an unverified claim
	Address      string        // client address, without the port
	Conversation status.ConversationID
	Subject      string // subject of the subscription, publish or request
	Limit        string // name of the limit that was hit
	Origin       string // the requesting page's origin, if that caused the rejection
	Reason       string // the error sent to the client, or what the operator did
	Code         int    // close code, err_code or HTTP status
	Session      uint64 // the gateway's connection number
	Actor        string // who acted, if not the user, such as "operator"
	DryRun       bool   // the limit was in dry-run mode and not enforced
	Count        int    // number of events represented; zero means one
}

// Maximum lengths of a record's strings, in bytes.
const (
	maxNameBytes = status.MaxUserIDBytes // user, address, conversation, limit, actor, origin
	maxTextBytes = 512                   // subject, reason
)

// sanitize returns the event with defaults applied, strings truncated and credentials redacted.
func (e Event) sanitize(now time.Time) Event {
	if known, _ := e.Kind.classify(); !known {
		e.Kind = KindOther
	}
	if e.Time.IsZero() {
		e.Time = now
	}
	e.Count = max(e.Count, 1)
	e.User = status.UserID(loglimit.Text(string(e.User), maxNameBytes))
	e.Conversation = status.ConversationID(loglimit.Text(string(e.Conversation), maxNameBytes))
	e.Address = loglimit.Text(e.Address, maxNameBytes)
	e.Limit = loglimit.Text(e.Limit, maxNameBytes)
	e.Actor = loglimit.Text(e.Actor, maxNameBytes)
	e.Subject = loglimit.Text(e.Subject, maxTextBytes)
	e.Origin = loglimit.Text(e.Origin, maxNameBytes)
	e.Reason = loglimit.Text(e.Reason, maxTextBytes)
	return e
}

// AddressOf formats an address for Event.Address. It returns "" for an invalid address.
func AddressOf(from netip.AddrPort) string {
	if !from.IsValid() {
		return ""
	}
	return from.Addr().String()
}
