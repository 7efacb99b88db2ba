package sharelink

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// roundInterval is the pause between two reviews of all links, and reviewInterval that between two
	// conversations. They bound the load on a directory whose replies are not cached.
	roundInterval  = 4 * time.Second
	reviewInterval = 100 * time.Millisecond
	reviewTimeout  = 10 * time.Second
	// keyReviewInterval is the pause between two reviews of the keys, which read only memory.
	keyReviewInterval = 500 * time.Millisecond
	// maxUrgentReviews is how many reported changes can wait. Others are left to the next round.
	maxUrgentReviews = 4096
)

// Watcher ends the links whose keys are revoked, or whose conversations leave an external directory, even if
// nobody opens them.
type Watcher struct {
	links     *Links
	tasks     lifecycle.Group
	wakeRound chan struct{}
}

// NewWatcher returns the one Watcher of links.
func NewWatcher(links *Links) *Watcher {
	return &Watcher{links: links, wakeRound: make(chan struct{}, 1)}
}

// Start begins the reviews.
func (w *Watcher) Start(context.Context) error {
	w.tasks.Go(w.runKeyReviews)
	if w.links.deps.External != nil {
		w.tasks.Go(w.runUrgentReviews)
		w.tasks.Go(w.runRounds)
	}
	return nil
}

// Stop returns when all goroutines have ended.
func (w *Watcher) Stop(context.Context) error {
	w.tasks.Stop()
	return nil
}

// DirectoryChanged reports a change of access. It does not block.
func (w *Watcher) DirectoryChanged(change directory.Change) {
	if change.Conversation == "" {
		pause.Wake(w.wakeRound)
	} else if len(w.links.deps.Records.LinksOf(change.Conversation)) > 0 {
		w.links.reviewSoon(change.Conversation)
	}
}

func (l *Links) reviewSoon(c status.ConversationID) {
	select {
	case l.urgent <- c:
	default:
	}
}

// noteMember has a conversation reviewed if one of its links still lacks a member to follow.
func (l *Links) noteMember(c status.ConversationID) {
	if l.deps.External != nil && l.deps.Records.HasLinkWithoutMembers(c) {
		l.reviewSoon(c)
	}
}

func (w *Watcher) runKeyReviews() {
	for range pause.Ticks(w.tasks.Done(), keyReviewInterval) {
		ctx, cancel := context.WithTimeout(w.tasks.Context(), reviewTimeout)
		_ = w.links.reviewMakers(ctx) // the next review repeats what has failed
		cancel()
	}
}

func (w *Watcher) runUrgentReviews() {
	for {
		select {
		case c := <-w.links.urgent:
			w.review(c)
		case <-w.tasks.Done():
			return
		}
	}
}

func (w *Watcher) runRounds() {
	for {
		for _, c := range w.links.deps.Records.LinkedConversations() {
			if w.review(c) && !pause.For(w.tasks.Done(), reviewInterval) {
				return
			}
		}
		select {
		case <-w.wakeRound:
		case <-time.After(roundInterval):
		case <-w.tasks.Done():
			return
		}
	}
}

// review reports whether the conversation had links. The next round repeats what has failed.
func (w *Watcher) review(c status.ConversationID) bool {
	ctx, cancel := context.WithTimeout(w.tasks.Context(), reviewTimeout)
	defer cancel()
	l := w.links
	links := l.deps.Records.LinksOf(c)
	for _, link := range links {
		if isFor, _ := l.IsFor(ctx, c, link.ID, limitsOf(link)); !isFor && link.Generation == l.Generation(c) {
			continue // the built-in directory has made it, and may be used again
		}
		members := link.Members
		if link.FollowsMembers { // before the check, so that the id's next owner is not among them
			members = l.withKnownMembers(ctx, link)
		}
		goesOn, err := l.keepOrEnd(ctx, link)
		if err != nil {
			break
		}
		if goesOn && len(members) > len(link.Members) && w.stillHasMember(ctx, link.Conversation, link.Members) {
			_ = l.deps.Records.SetLinkMembers(ctx, link, members)
		}
	}
	return len(links) > 0
}

// stillHasMember bypasses the cache, which may be older than a new member. It is true if there are none.
func (w *Watcher) stillHasMember(ctx context.Context, c status.ConversationID, members []status.UserID) bool {
	for _, user := range members {
		if ok, _ := w.links.deps.External.AdmitsUncached(ctx, c, user); ok {
			return true
		}
	}
	return len(members) == 0
}
