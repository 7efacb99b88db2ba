package fanout

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// What is remembered must not outlive what is stored. What age or size takes goes from
// the stream's beginning, and its state tells; that is looked at once a second. What is
// deleted on purpose tells nobody, so the fan-out hears the orders: they are requests
// like any other.
const (
	purgeSubject     = "$JS.API.STREAM.PURGE.STATUS"
	msgDeleteSubject = "$JS.API.STREAM.MSG.DELETE.STATUS"
)

// ordered is called when something of the stream is ordered to be deleted. If the order
// comes from a full queue, any other may have been dropped: nats.go tells of the first one only.
func (f *Fanout) handleDeleteRequest(m *nats.Msg, queueFull bool) {
	var request struct {
		Filter string `json:"filter"`
	}
	if m.Subject == purgeSubject && !queueFull {
		_ = json.Unmarshal(m.Data, &request) // what cannot be read may be about everything
	}
	f.set.suspendCaches(request.Filter)
}

// Forget has nobody served from memory of what the conversation has now; "" for all. Servers
// that are cut off from each other do not hear what is ordered, and hear later of a
// conversation that was deleted, or is another one by now.
func (f *Fanout) Forget(c status.ConversationID) {
	if c == "" {
		f.set.suspendCaches("")
		return
	}
	f.set.suspendCaches(status.ConversationSubjects(c))
}

// noteUnheard has nothing served from memory any more if it is the orders that the fan-out
// may not hear.
func (f *Fanout) disableCacheIfDeletionsDenied(refusal error) {
	for _, subject := range []string{purgeSubject, msgDeleteSubject} {
		if strings.Contains(refusal.Error(), subject) && f.set.disableCache() {
			f.opts.Logger.Error("replay cache disabled because the fan-out cannot observe deletions: allow $FANOUT_KEY to subscribe to this subject in nats.conf", "subject", subject)
		}
	}
}
