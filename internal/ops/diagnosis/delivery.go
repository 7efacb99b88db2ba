package diagnosis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Stored describes a status in the stream, without its content.
type Stored struct {
	Sequence uint64
	Subject  string
	Time     time.Time
}

// LastStored returns the newest status of a subject, which may be a wildcard, or nil if there is none.
type LastStored func(ctx context.Context, subject string) (*Stored, error)

// Delivery follows a conversation's statuses from the publisher to the user's subscriptions.
type Delivery struct {
	Steps  []session.Step `json:"steps"`
	Causes []Cause        `json:"causes"`
}

func (d *Delivery) add(name, from, format string, args ...any) {
	d.Steps = append(d.Steps, session.Step{Name: name, From: from, Found: fmt.Sprintf(format, args...)})
}

const (
	fromRejections = "rejected publishes that the nodes remember, for up to 24 hours"
	fromStream     = "stream STATUS"
)

// followDelivery names what it could not read instead of failing, because the rest is still useful.
func (d *Diagnosis) followDelivery(ctx context.Context, from Sources, subject string) {
	d.Delivery = Delivery{Causes: []Cause{}}
	last, streamErr := from.Last(ctx, status.ConversationSubjects(d.Conversation))
	d.checkPublishers(from, last)
	switch {
	case streamErr != nil:
		d.Delivery.add("stream", fromStream, "the stream could not be read: %v", streamErr)
	case last == nil:
		d.Delivery.add("stream", fromStream, "no status of %q is stored", d.Conversation)
		d.explainEmptyStream()
	default:
		d.Delivery.add("stream", fromStream, "the newest status of %q is %d, on %s, stored at %s",
			d.Conversation, last.Sequence, last.Subject, last.Time.UTC().Format(time.RFC3339))
		d.checkSubscriptions(*last, subject)
	}
}

// checkPublishers counts a rejection as a cause unless a status was stored after it.
func (d *Diagnosis) checkPublishers(from Sources, last *Stored) {
	own, err := rejections(from, map[string]any{"conversation": d.Conversation})
	if err != nil {
		d.Delivery.add("publisher", fromRejections, "the rejected publishes could not be read: %v", err)
		return
	}
	if len(own) == 0 {
		d.Delivery.add("publisher", fromRejections, "no status for %q was rejected", d.Conversation)
	}
	for _, r := range own[:min(len(own), maxCauses)] {
		d.Delivery.add("publisher", fromRejections, "%s: %d rejected, the last at %s: %s", publisherOf(r), r.Count, r.Last.UTC().Format(time.RFC3339), r.Reason)
		if last == nil || r.Last.After(last.Time) {
			d.Delivery.Causes = append(d.Delivery.Causes, Cause{
				Code:     "publish_rejected",
				Problem:  fmt.Sprintf("The server rejected what %s sent to %q: %s.", publisherOf(r), d.Conversation, r.Reason),
				Fix:      "Correct the publisher. It receives this error if it sends a request, as `nats pub -J` does.",
				LastSeen: r.Last,
			})
		}
	}
	if last == nil && len(own) == 0 {
		d.findMisaddressed(from)
	}
}

// findMisaddressed reports the statuses that were sent to no conversation, and may have been meant for this one.
func (d *Diagnosis) findMisaddressed(from Sources) {
	all, _ := rejections(from, map[string]any{}) // this only adds hints
	all = slices.DeleteFunc(all, func(r failures.Entry) bool {
		hasNoConversation := r.Conversation == "" || r.Code == status.ErrUnknownConversation.ErrCode
		return r.Others || !hasNoConversation
	})
	for _, r := range all[:min(len(all), maxCauses)] {
		d.Delivery.Causes = append(d.Delivery.Causes, Cause{
			Code:         "publish_rejected",
			Problem:      fmt.Sprintf("The server rejected what %s sent: %s.", publisherOf(r), r.Reason),
			Fix:          fmt.Sprintf("If that was meant for this conversation, publish to status.%s.<category>.", d.Conversation),
			Unattributed: true,
			LastSeen:     r.Last,
		})
	}
}

func rejections(from Sources, query map[string]any) ([]failures.Entry, error) {
	var reply struct{ Publishes []failures.Entry }
	err := from.Request("node.failures", query, &reply)
	return reply.Publishes, err
}

func publisherOf(r failures.Entry) string {
	sender := "a service"
	if r.Key != "" {
		sender = fmt.Sprintf("the key %q", r.Key)
	}
	return sender + " over " + strings.ToUpper(r.Transport)
}

func (d *Diagnosis) explainEmptyStream() {
	if len(d.Delivery.Causes) > 0 {
		return
	}
	d.Delivery.Causes = append(d.Delivery.Causes, Cause{
		Code:    "nothing_stored",
		Problem: fmt.Sprintf("No status of %q has reached this server, or all have expired.", d.Conversation),
		Fix:     fmt.Sprintf("Check that the service is connected to this server, and publishes to status.%s.<category>.", d.Conversation),
	})
}

// checkSubscriptions explains why subscriptions that match the subject have received nothing.
func (d *Diagnosis) checkSubscriptions(last Stored, subject string) {
	var subjects []string
	delivered := 0
	wasConnected := false
	isMatched := false
	for _, s := range d.Sessions {
		for _, sub := range s.subscriptionsTo(subject) {
			subjects = append(subjects, sub.Subject)
			delivered += sub.Delivered
			if natsproto.Matches(sub.Subject, last.Subject) {
				isMatched = true
				wasConnected = wasConnected || s.ConnectedAt.Before(last.Time)
			}
		}
	}
	if len(subjects) == 0 {
		return
	}
	subscribed := strings.Join(slices.Compact(slices.Sorted(slices.Values(subjects))), ", ")
	d.Delivery.add("delivery", "the user's connections", "the subscriptions to %s have received %d messages", subscribed, delivered)
	var cause Cause
	switch {
	case delivered > 0:
		return
	case !isMatched:
		cause.Code = "other_category"
		cause.Problem = fmt.Sprintf("The newest status is on %s, but %s subscribes to %s.", last.Subject, d.User, subscribed)
		cause.Fix = fmt.Sprintf("Use the same category on both sides, or subscribe to %s.", status.ConversationSubjects(d.Conversation))
	case !wasConnected:
		cause.Code = "stored_earlier"
		cause.Problem = fmt.Sprintf("Nothing was published since %s connected, and a subscription begins with new statuses.", d.User)
		cause.Fix = "If the page should show earlier statuses, connect with ?history=200, or request the history."
	default:
		cause.Code = "not_delivered"
		cause.Problem = "The newest status came before the subscription, or the subscription's filter has skipped it."
		cause.Fix = "Check the client's min_priority. To show earlier statuses, connect with ?history=200, or request the history."
	}
	d.Delivery.Causes = append(d.Delivery.Causes, cause)
}
