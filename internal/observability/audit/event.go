package audit

import (
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/status"
)

// Kind is what happened. It is the last token of the subject, audit.<kind> or
// audit.admin.<kind>. Its values are stable.
type Kind string

// The kinds of the stream AUDIT.
const (
	KindDenied   Kind = "denied"   // a login was denied
	KindRefused  Kind = "refused"  // a subscription, a publish or a request outside of the grant
	KindLimited  Kind = "limited"  // a limit was hit
	KindSlow     Kind = "slow"     // a connection was closed because it read too slowly
	KindClosed   Kind = "closed"   // a connection was closed because it broke a protocol
	KindOverflow Kind = "overflow" // events that are told only by their number; made by the Recorder
	KindOther    Kind = "other"    // a kind that is none of these
)

// The kinds of the stream AUDIT_ADMIN: acts of administrators, what follows from them,
// and what becomes of the disk. Each is a record of its own.
const (
	KindConversationCreated Kind = "conversation_created"
	KindConversationChanged Kind = "conversation_changed" // by an import
	KindConversationDeleted Kind = "conversation_deleted"
	KindMemberAdded         Kind = "member_added"
	KindMemberRemoved       Kind = "member_removed"
	KindCategoryAdded       Kind = "category_added"
	KindCategoryRetired     Kind = "category_retired"
	KindSessionsEnded       Kind = "sessions_ended" // all of a user
	KindKeyCreated          Kind = "key_created"
	KindKeyRotated          Kind = "key_rotated"
	KindKeyEnded            Kind = "key_ended"
	KindUserBlocked         Kind = "user_blocked"
	KindUserUnblocked       Kind = "user_unblocked"
	KindTokenRevoked        Kind = "token_revoked" // one, or those of a user
	KindTokenRestored       Kind = "token_restored"
	KindNodeRemoved         Kind = "node_removed" // from the cluster
	KindKicked              Kind = "kicked"       // one of them
	KindRevoked             Kind = "revoked"      // access was lost, subscriptions of a connection ended
	KindBackupTaken         Kind = "backup_taken"
	KindRestored            Kind = "restored" // a backup
	KindRunCancelled        Kind = "run_cancel_requested"
	KindRunAnswered         Kind = "run_answered"
	KindConversationRead    Kind = "conversation_read" // its history or runs
	KindStatusPublished     Kind = "status_published"  // by an operator
	KindStorage             Kind = "storage"           // a stream failed, or is well again
)

// Kinds lists those of the stream AUDIT.
func Kinds() []Kind {
	return []Kind{KindDenied, KindRefused, KindLimited, KindSlow, KindClosed, KindOverflow, KindOther}
}

// AdminKinds lists those of the stream AUDIT_ADMIN.
func AdminKinds() []Kind {
	return []Kind{
		KindConversationCreated, KindConversationChanged, KindConversationDeleted,
		KindMemberAdded, KindMemberRemoved, KindCategoryAdded, KindCategoryRetired,
		KindSessionsEnded, KindKeyCreated, KindKeyRotated, KindKeyEnded,
		KindUserBlocked, KindUserUnblocked, KindTokenRevoked, KindTokenRestored, KindBackupTaken, KindRestored, KindNodeRemoved, KindKicked, KindRevoked, KindRunCancelled, KindRunAnswered,
		KindConversationRead, KindStatusPublished, KindStorage,
	}
}

// known says whether the kind is one, and whether it is an act.
func (k Kind) classify() (known, isAction bool) {
	switch k {
	case KindDenied, KindRefused, KindLimited, KindSlow, KindClosed, KindOverflow, KindOther:
		return true, false
	case KindConversationCreated, KindConversationChanged, KindConversationDeleted,
		KindMemberAdded, KindMemberRemoved, KindCategoryAdded, KindCategoryRetired,
		KindSessionsEnded, KindKeyCreated, KindKeyRotated, KindKeyEnded,
		KindUserBlocked, KindUserUnblocked, KindTokenRevoked, KindTokenRestored, KindBackupTaken, KindRestored, KindNodeRemoved, KindKicked, KindRevoked, KindRunCancelled, KindRunAnswered,
		KindConversationRead, KindStatusPublished, KindStorage:
		return true, true
	}
	return false, false
}

// isAct is true for what has a stream of its own.
func (k Kind) isAction() bool {
	_, isAction := k.classify()
	return isAction
}

// subject is where records of the kind go.
func (k Kind) subject() string {
	if k.isAction() {
		return "audit.admin." + string(k)
	}
	return "audit." + string(k)
}

// Event is one thing that happened. What does not apply stays empty. There is no
// field for a token and none may be put into another; what looks like a JWT or an
// nkey seed all the same, a browser can name its subject so, is taken out.
type Event struct {
	Time         time.Time // zero: now
	Kind         Kind
	User         status.UserID // who has logged in, or has shown a good token; never who only says so
	Address      string        // the browser's, without the port
	Conversation status.ConversationID
	Subject      string // of the subscription, the publish or the request
	Limit        string // name of the limit that was hit
	Origin       string // of the page that asked, where it was refused for that
	Reason       string // what the other side was told, or what the operator did
	Code         int    // close code, err_code or HTTP status
	Session      uint64 // the gateway's number of the connection
	Actor        string // who did it, if not the user: "operator"
	DryRun       bool   // the limit only counted, and let it pass
	Count        int    // how many events this is; zero: one
}

// Bounds of what a record keeps of its strings, in bytes.
const (
	maxNameBytes = status.MaxUserIDBytes // user, address, conversation, limit, actor, origin
	maxTextBytes = 512                   // subject, reason
)

// clean is the event with everything in bounds and no credential in it.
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

// AddressOf is the address as an Event has it; "" if it is not known.
func AddressOf(from netip.AddrPort) string {
	if !from.IsValid() {
		return ""
	}
	return from.Addr().String()
}
