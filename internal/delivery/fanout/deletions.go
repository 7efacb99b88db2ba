package fanout

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// The replay cache must not serve statuses that the stream no longer has. Retention by age or
// size removes statuses from the start of the stream, which shows in the stream state that is
// read once per second. Explicit deletions cause no notification, so the fan-out subscribes to
// the API requests themselves.
const (
	purgeSubject     = "$JS.API.STREAM.PURGE.STATUS"
	msgDeleteSubject = "$JS.API.STREAM.MSG.DELETE.STATUS"
)

// handleDeleteRequest invalidates the caches affected by a purge or delete request. If the
// request queue was full, other requests may have been dropped and all caches are invalidated,
// because nats.go reports only the first drop.
func (f *Fanout) handleDeleteRequest(m *nats.Msg, queueFull bool) {
	var request struct {
		Filter string `json:"filter"`
	}
	if m.Subject == purgeSubject && !queueFull {
		_ = json.Unmarshal(m.Data, &request) // an unparsable request invalidates everything
	} else if !queueFull {
		request.Filter = m.Header.Get(history.HeaderDeletionScope)
	}
	if request.Filter == history.DeletionContinues {
		return
	}
	f.set.suspendCaches(request.Filter)
}

// UseDeletions makes the fan-out tell receivers when their conversation is deleted. Call it before the first
// subscription.
func (f *Fanout) UseDeletions(d topic.Deletions) { f.set.shared.Deletions = d }

// Forget invalidates the replay cache of a conversation, or of all conversations if c is empty, and tells
// the receivers of those that were deleted. A partitioned node misses purge requests, and only learns
// later that a conversation was deleted or re-created.
func (f *Fanout) Forget(c status.ConversationID) {
	filter := ""
	if c != "" {
		filter = status.ConversationSubjects(c)
	}
	f.set.suspendCaches(filter)
	f.set.reportDeletions(c)
}

func (s *upstreamSet) reportDeletions(c status.ConversationID) {
	if s.shared.Deletions == nil {
		return
	}
	s.mu.Lock()
	var affected []*upstream
	for _, u := range s.upstreams {
		if of, _ := status.ConversationOf(u.key.subject); u.IsResumable() && (c == "" || of == c) {
			affected = append(affected, u)
		}
	}
	s.mu.Unlock()
	for _, u := range affected {
		u.ReportDeletion()
	}
}

// disableCacheIfDeletionsDenied disables the replay cache if the server has rejected the
// subscription to purge or delete requests.
func (f *Fanout) disableCacheIfDeletionsDenied(refusal error) {
	for _, subject := range []string{purgeSubject, msgDeleteSubject} {
		if strings.Contains(refusal.Error(), subject) && f.set.disableCache() {
			f.opts.Logger.Error("replay cache disabled because the fan-out cannot observe deletions: allow $FANOUT_KEY to subscribe to this subject in nats.conf", "subject", subject)
		}
	}
}

// ReportDeletion tells the receiver of a subscription that has lost its access if the conversation was deleted.
func (f *Fanout) ReportDeletion(s *Subscription) { s.ReportDeletion(f.Newest()) }
