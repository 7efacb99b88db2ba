package fanout

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go"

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

// Forget invalidates the replay cache of a conversation, or of all conversations if c is empty.
// A partitioned node misses purge requests, and only learns later that a conversation was
// deleted or re-created.
func (f *Fanout) Forget(c status.ConversationID) {
	if c == "" {
		f.set.suspendCaches("")
		return
	}
	f.set.suspendCaches(status.ConversationSubjects(c))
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
