package revocation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// RemovalKind says what was removed from a conversation.
type RemovalKind string

// The kinds of Removal. A deleted conversation needs none, because the directory has its marker.
const (
	RemovedMember   RemovalKind = "member" // a user who has lost access, also as the owner
	RemovedOwner    RemovalKind = "owner"  // an owner who was replaced
	RemovedCategory RemovalKind = "category"
	RemovedRun      RemovalKind = "run"
)

// removalKeyPrefix begins like the key of a link, whose markers a node of release 0.9 ignores.
const removalKeyPrefix = linkKeyPrefix + "removed-"

// horizonKey holds the time of List.Horizon. Its marker never expires.
const horizonKey = linkKeyPrefix + "horizon"

// Removal names something that a restore must not bring back. It is stored as a delete marker, whose
// cutoff is a Note.
type Removal struct {
	Kind         RemovalKind
	Conversation status.ConversationID
	Generation   string // empty for a run, which the time tells from later runs with its id
	Name         string
}

// Key returns the bucket's key, which does not reveal the name.
func (r Removal) Key() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", r.Conversation, r.Generation, r.Name))
	return r.Kind.KeyPrefix() + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// KeyPrefix returns what the keys of this kind begin with.
func (k RemovalKind) KeyPrefix() string { return removalKeyPrefix + string(k) + "-" }

// Note is what is known about a removal. The zero Note means that there was none, or that it was undone.
type Note struct {
	At       time.Time
	NewOwner status.UserID // for RemovedOwner
}

// String returns the stored form.
func (n Note) String() string {
	if n.At.IsZero() {
		return "0"
	}
	text := strconv.FormatInt(n.At.UnixNano(), 10)
	if n.NewOwner != "" {
		text += " " + n.NewOwner.Token()
	}
	return text
}

// ParseNote reads the stored form, and ignores further fields.
func ParseNote(text string) (n Note) {
	fields := strings.Fields(text)
	if len(fields) == 0 {
		return n
	}
	if nanos, _ := strconv.ParseInt(fields[0], 10, 64); nanos > 0 {
		n.At = time.Unix(0, nanos)
	}
	if len(fields) > 1 {
		n.NewOwner, _ = status.UserIDFromToken(fields[1])
	}
	return n
}

// RecordRemovals returns when the notes are on disk. Errors: ErrUnavailable.
func (l *List) RecordRemovals(ctx context.Context, notes map[Removal]Note) error {
	var keys, texts []string
	for r, note := range notes {
		keys = append(keys, r.Key())
		texts = append(texts, note.String())
	}
	errs := l.bucket.EditMany(ctx, keys, func(i int, _ *entry) (decision, error) {
		return decision{Write: true, Delete: true, Cutoff: texts[i]}, nil
	})
	return translate(cmp.Or(errs...))
}

// RecordDeletedRuns is RecordRemovals for runs that are deleted now.
func (l *List) RecordDeletedRuns(ctx context.Context, c status.ConversationID, runs []string) error {
	notes := map[Removal]Note{}
	for _, run := range runs {
		notes[Removal{Kind: RemovedRun, Conversation: c, Name: run}] = Note{At: time.Now()}
	}
	return l.RecordRemovals(ctx, notes)
}

// RunDeletedAt returns when a run with this id was last deleted, or the zero time. It does not block.
func (l *List) RunDeletedAt(c status.ConversationID, run string) time.Time {
	return ParseNote(l.bucket.Get(Removal{Kind: RemovedRun, Conversation: c, Name: run}.Key()).Cutoff).At
}

// Horizon returns the time up to which deletions of conversations and runs may have been forgotten, or the
// zero time. Whatever is older may belong to something deleted. It does not block.
func (l *List) Horizon() time.Time { return ParseNote(l.bucket.Get(horizonKey).Cutoff).At }

// AdvanceHorizon must succeed before the marker of a deletion is removed. Errors: ErrUnavailable.
func (l *List) AdvanceHorizon(ctx context.Context, to time.Time) error {
	_, err := l.edit(ctx, horizonKey, func(e *entry) (decision, error) {
		return decision{Write: to.After(ParseNote(e.Cutoff).At), Delete: true, Cutoff: Note{At: to}.String()}, nil
	})
	return err
}

// Markers returns the bucket's delete markers.
func (l *List) Markers() kvcache.Markers { return l.bucket }

// IsHorizon reports whether a key is that of the marker which must be kept.
func IsHorizon(key string) bool { return key == horizonKey }
