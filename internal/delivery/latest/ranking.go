package latest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// maxHistoryRanked is for how many conversations, the most recently changed first, a feed reads
	// the time of the last stored status. Runs and live statuses count for all.
	maxHistoryRanked = 5000
	rankBatch        = 100
)

// activity is what ranks one conversation of a user who has more than a feed holds. It is guarded
// by Feed.mu.
type activity struct {
	at      int64 // Unix nanoseconds of the last status, run or directory change
	waiting bool
	// historyRead and runsRead are false until the stream and the runs were asked.
	historyRead, runsRead bool
}

// noteActivity records a status or a directory change of a conversation that the feed ranks.
func (f *Feed) noteActivity(c status.ConversationID, isEvent bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.activity == nil {
		return
	}
	a := f.activity[c]
	if a == nil { // the user was just added to it
		a = &activity{}
		f.activity[c] = a
	}
	a.at = time.Now().UnixNano()
	a.runsRead = a.runsRead && !isEvent
	if f.entries[c] == nil || isEvent {
		f.relist = true
		f.signal()
	}
}

// rerank makes the feed ask again whether a conversation waits.
func (f *Feed) rerank(c status.ConversationID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if a := f.activity[c]; a != nil {
		a.runsRead = false
		f.relist = true
		f.signal()
	}
}

// rank orders the user's conversations. If they do not fit into the feed, those that wait for an
// answer come first, and then the most recently active.
func (f *Feed) rank(ids []status.ConversationID, changed []time.Time) ([]status.ConversationID, error) {
	if len(ids) <= f.req.Limit {
		f.watch(nil, nil)
		return ids, nil
	}
	f.watch(ids, changed) // before the reads, so that no status falls in between
	if err := f.readHistoryTimes(ids[:min(len(ids), maxHistoryRanked)]); err != nil {
		return nil, err
	}
	f.readWaiting(ids)
	f.mu.Lock()
	ranks := make(map[status.ConversationID]activity, len(ids))
	for _, c := range ids {
		ranks[c] = *f.activity[c]
	}
	f.mu.Unlock()
	slices.SortStableFunc(ids, func(x, y status.ConversationID) int {
		a := ranks[x]
		b := ranks[y]
		switch {
		case a.waiting == b.waiting:
			return cmp.Compare(b.at, a.at)
		case a.waiting:
			return -1
		}
		return 1
	})
	return ids, nil
}

// watch makes the hub report the statuses of exactly these conversations to noteActivity.
func (f *Feed) watch(all []status.ConversationID, changed []time.Time) {
	if len(all) == 0 && f.watched == nil {
		return
	}
	var watched map[status.ConversationID]bool
	var activities map[status.ConversationID]*activity
	if len(all) > 0 {
		watched = map[status.ConversationID]bool{}
		activities = map[status.ConversationID]*activity{}
	}
	f.mu.Lock()
	for i, c := range all {
		a := cmp.Or(f.activity[c], &activity{})
		a.at = max(a.at, changed[i].UnixNano())
		activities[c] = a
		watched[c] = true
	}
	f.activity = activities
	f.mu.Unlock()
	if maps.Equal(watched, f.watched) {
		return
	}
	h := f.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	for c := range f.watched {
		h.ranking.remove(c, f)
	}
	for c := range watched {
		h.ranking.add(c, f)
	}
	f.watched = watched
}

// unread returns the conversations whose flag is not set, and sets it.
func (f *Feed) unread(ids []status.ConversationID, flag func(*activity) *bool) (missing []status.ConversationID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range ids {
		if read := flag(f.activity[c]); !*read {
			missing = append(missing, c)
			*read = true
		}
	}
	return missing
}

func (f *Feed) readHistoryTimes(ids []status.ConversationID) error {
	for batch := range slices.Chunk(ids, rankBatch) {
		if batch = f.unread(batch, func(a *activity) *bool { return &a.historyRead }); batch == nil {
			continue
		}
		stored, err := f.hub.deps.Stream.LastOf(f.ctx, batch)
		f.mu.Lock()
		for _, c := range batch {
			f.activity[c].historyRead = err == nil
		}
		for _, m := range stored {
			if c, ok := status.ConversationOf(m.Subject); ok && f.activity[c] != nil {
				f.activity[c].at = max(f.activity[c].at, m.Time.UnixNano())
			}
		}
		f.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// readWaiting asks for the runs that may have changed. While that fails, the feed ranks by what it
// knows, and lists again.
func (f *Feed) readWaiting(ids []status.ConversationID) {
	if f.hub.deps.Summaries == nil {
		return
	}
	if ids = f.unread(ids, func(a *activity) *bool { return &a.runsRead }); ids == nil {
		return
	}
	found, err := f.hub.readSummaries(f.ctx, ids, false)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, c := range ids {
		a := f.activity[c]
		if err != nil {
			a.runsRead = false
			f.relist = true
		} else {
			a.waiting = found[i].Waiting()
			if !found[i].ActiveAt.IsZero() {
				a.at = max(a.at, found[i].ActiveAt.UnixNano())
			}
		}
	}
}
