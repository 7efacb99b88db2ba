package runs

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// Event is a change of a run, for Deps.OnEvent.
type Event struct {
	// ID is the same each time the event is reported. It consists of hexadecimal digits.
	ID           string
	Conversation status.ConversationID
	Run          string
	Kind         string // the run_event
	At           time.Time
	State        status.RunState // after the event
	// Metadata is the metadata of the status that reports the event, a JSON object.
	Metadata json.RawMessage
}

// EventKinds returns the values of Event.Kind.
func EventKinds() []string {
	return []string{
		state.EventStarted,
		state.EventRestarted,
		state.EventCancel,
		state.EventAsked,
		state.EventAnswered,
		state.EventExpired,
		state.EventEnded,
	}
}

// notify passes the record's pending event to OnEvent.
func (d *Deps) notify(ctx context.Context, rec *state.Record) error {
	return d.notifyAs(ctx, rec, rec.Pending.At) // the time tells events apart that have the same rev because of a restore
}

// notifyAs is notify with the time that goes into Event.ID.
func (d *Deps) notifyAs(ctx context.Context, rec *state.Record, at time.Time) error {
	e := rec.Pending
	if d.OnEvent == nil || !slices.Contains(EventKinds(), e.Kind) { // receivers of all events expect only those
		return nil
	}
	metadata, err := strictjson.Encode(e)
	if err != nil {
		return err
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%s%s:%d:%d", rec.Conversation, scopeOf(rec), e.Rev, at.UnixNano()))
	return d.OnEvent(ctx, Event{
		ID:           fmt.Sprintf("%x", id[:16]),
		Conversation: rec.Conversation,
		Run:          rec.ID,
		Kind:         e.Kind,
		At:           e.At,
		State:        rec.State,
		Metadata:     metadata,
	})
}

// notifyDeletion reports the ends of open runs that are about to be deleted, and
// any event that is still pending. A retry reports the same IDs.
func (d *Deps) notifyDeletion(ctx context.Context, records []state.Record) error {
	return journal.SharingCommits(records, func(rec state.Record) (err error) {
		if rec.Pending != nil {
			err = d.notify(ctx, &rec)
		}
		if err != nil {
			return err
		}
		return d.notifyAs(ctx, new(rec.Deleted(time.Now())), rec.StartedAt)
	})
}

// auditPending records the pending event, if a user caused it.
func (d *Deps) auditPending(rec *state.Record) {
	e := rec.Pending
	record := audit.Event{User: e.User, Actor: rec.PendingKey, Conversation: rec.Conversation}
	switch {
	case e.IsCancel() && !e.Inherited:
		record.Kind = audit.KindRunCancelled
		record.Reason = "requested cancellation of run " + rec.ID
	case e.Kind == state.EventAnswered:
		record.Kind = audit.KindRunAnswered
		record.Reason = "answered question " + e.Question + " of run " + rec.ID
		option, isText := strictjson.Text(e.Value)
		if isText && len(rec.Questions[e.Question].Options) > 0 { // free text may be a secret
			record.Reason += " with " + strconv.Quote(shorten.Beginning(option))
		}
	default:
		return
	}
	d.Audit(record)
}

// eventMessage returns the status that reports the record's pending event.
func eventMessage(rec *state.Record) (*nats.Msg, error) {
	data, err := rec.Pending.Status(rec.ID)
	return &nats.Msg{Subject: status.IngestSubject(rec.Conversation, "workflow"), Data: data, Header: nats.Header{
		status.HeaderRun:   {status.RunHeaderEvent},
		status.HeaderMsgID: {fmt.Sprintf("%s%s:%d", rec.Conversation, scopeOf(rec), rec.Pending.Rev)},
	}}, err
}
