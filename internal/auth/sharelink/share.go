package sharelink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxIDTries finds a free key for a record until about nine in ten are taken.
	maxIDTries = 64
	// optionalStepTimeout limits each step without which a link can still be made.
	optionalStepTimeout = 3 * time.Second
)

// Request describes a link to make.
type Request struct {
	Conversation status.ConversationID
	Run          string // empty for the whole conversation; it need not exist yet
	Expires      time.Time
	By           string // the name of the key
}

// Shared is a new link, and what its maker should know about it.
type Shared struct {
	Link
	Run        string            `json:"run,omitempty"`        // empty means the whole conversation
	Categories []status.Category `json:"categories,omitempty"` // empty means all
	// KeptUntil is set if a run that the link opens or lists may be deleted before the link expires.
	KeptUntil time.Time `json:"kept_until,omitzero"`
	Warnings  []string  `json:"warnings,omitempty"`
}

func (s *Shared) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// Share makes a link that shows no more categories than its key has, and ends with that key.
func (l *Links) Share(ctx context.Context, r Request) (Shared, error) {
	key, err := l.keyNamed(r.By)
	if err != nil {
		return Shared{}, err
	}
	record := revocation.Link{
		Conversation: r.Conversation, Generation: l.Generation(r.Conversation), Run: r.Run,
		Categories: key.Categories, Expires: r.Expires.UTC().Truncate(time.Second), Maker: makerOf(key),
	}
	shared := Shared{Run: r.Run, Categories: key.Categories}
	if err := l.planEnd(ctx, &record, &shared); err != nil {
		return Shared{}, err
	}
	shared.Link, err = l.createRecorded(ctx, record)
	if l.worksUnrecorded(record, err) {
		shared.warn("the link is not recorded, because the server has too many links or cannot write: " +
			"you should revoke it when you delete its conversation")
		shared.Link, err = l.Issue(ctx, record)
	}
	if err == nil {
		err = l.checkMaker(ctx, record.Maker)
	}
	if err != nil {
		return Shared{}, err
	}
	if !ShowsRuns(key.Categories) {
		shared.warn("the link shows no runs, so its page stays empty: use a key that has the category workflow")
		return shared, nil
	}
	if r.Run != "" && l.deps.HasNativeListener { // nats-server does not say why it refuses a subscription
		shared.warn("on the native WebSocket listener, the link can get its runs but no statuses, " +
			"because nats-server cannot tell one run's statuses from another's: connect to /ws, as the link's page does")
	}
	l.describeRuns(ctx, &shared)
	return shared, nil
}

// ShowsRuns reports whether a link with these categories may read runs, as its key may.
func ShowsRuns(categories []status.Category) bool {
	return len(categories) == 0 || slices.Contains(categories, "workflow")
}

func (l *Links) createRecorded(ctx context.Context, record revocation.Link) (link Link, err error) {
	ctx, cancel := context.WithTimeout(ctx, optionalStepTimeout)
	defer cancel()
	for range maxIDTries {
		if link, err = l.Issue(ctx, record); err != nil {
			return Link{}, err
		}
		record.ID = link.ID
		if err = l.deps.Records.AddLink(ctx, record); !errors.Is(err, revocation.ErrNoRoomForLink) {
			break
		}
	}
	return link, err
}

// worksUnrecorded reports whether a link can do without the record that err has prevented.
func (l *Links) worksUnrecorded(record revocation.Link, err error) bool {
	cannotStore := errors.Is(err, revocation.ErrNoRoomForLink) || errors.Is(err, revocation.ErrUnavailable)
	needsRecord := len(record.Categories) > 0 || record.Run != "" || record.Maker.Name != ""
	return cannotStore && !needsRecord && !l.unrecordedHaveEnded(record.Conversation)
}

// MissingRunWarning returns the warning for a link to a run that does not exist.
func MissingRunWarning(run string) string {
	return fmt.Sprintf("run %q does not exist yet, so the link shows nothing until it starts: check the id", run)
}

// describeRuns warns if the link's run is missing, or if its runs may be deleted before it expires.
func (l *Links) describeRuns(ctx context.Context, shared *Shared) {
	ctx, cancel := context.WithTimeout(ctx, optionalStepTimeout)
	defer cancel()
	until, err := l.deps.RunsKeptUntil(ctx, shared.Conversation, shared.Run, credential.LinkUser(shared.ID))
	if errors.Is(err, status.ErrRunNotFound) {
		shared.Warnings = append(shared.Warnings, MissingRunWarning(shared.Run))
		err = nil
	}
	isKept := shared.Run != "" && l.deps.KeepsRuns
	switch {
	case isKept && err != nil:
		shared.warn("the server cannot tell at the moment whether run %q exists", shared.Run)
	case err != nil:
		shared.warn("runs may be deleted before the link expires, and the server cannot tell the date at the moment")
	case !isKept && until.Before(shared.ExpiresAt):
		l.describeRetention(shared, until)
	}
}

func (l *Links) describeRetention(shared *Shared, until time.Time) {
	shared.KeptUntil = until.UTC().Truncate(time.Second)
	subject := "the run"
	if shared.Run == "" {
		subject = "runs"
	}
	reason := "to keep a run, make a link to that run"
	if !l.deps.KeepsRuns {
		reason = "runs.max_age is set, and a link does not extend it"
	}
	shared.warn("%s may be deleted from %s on, before the link expires: %s", subject, shared.KeptUntil.Format(time.RFC3339), reason)
}

// KeepsUntil returns when the last link that keeps a run expires, or the zero time. It does not block.
func (l *Links) KeepsUntil(c status.ConversationID, run string) (until time.Time) {
	if !l.deps.KeepsRuns {
		return until
	}
	for _, link := range l.deps.Records.LinksTo(c, run) {
		if link.Expires.After(until) && link.Generation == l.Generation(c) && ShowsRuns(link.Categories) {
			until = link.Expires
		}
	}
	return until
}
