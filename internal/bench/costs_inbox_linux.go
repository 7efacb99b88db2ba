package bench

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	inboxDeltaBytes = 50_000
	inboxWriters    = 4
	// neighbourInterval is the pause between two feeds of the other user.
	neighbourInterval = 100 * time.Millisecond
)

// inbox stores the runs and measures their first feed after a restart. The data of the older
// binary is also measured with the new one, as after an upgrade.
func (r *costRow) inbox(ctx context.Context) error {
	s, err := r.startWithConversations(ctx, "", r.opts.Inbox)
	if err == nil {
		err = s.importConversations(ctx, conversations(r.opts.Inbox+1, func(int) []string { return []string{"neighbour"} })[r.opts.Inbox:])
	}
	if err != nil {
		return err
	}
	delta := strings.Repeat("word ", min(inboxDeltaBytes, r.opts.TextBytes+4)/len("word "))
	err = loadtest.ForEach(ctx, r.opts.Inbox+1, inboxWriters, func(ctx context.Context, c int) error {
		err := s.startRun(ctx, c, "run")
		for id := 0; id*len(delta) < r.opts.TextBytes && c < r.opts.Inbox && err == nil; id++ {
			err = s.appendToRun(ctx, c, "run", id, delta)
		}
		return cmp.Or(err, s.requestOnRun(ctx, c, "run", `"op":"end","state":"completed"`))
	})
	if err = cmp.Or(err, r.openInbox(ctx, s)); err != nil || r.server != Before {
		return err
	}
	r.server = Statuswire + ", upgraded"
	s.binary = r.opts.Statuswire
	return r.openInbox(ctx, s)
}

// openInbox restarts the server. While the inbox is open, another user opens a feed again and again.
func (r *costRow) openInbox(ctx context.Context, s *statuswireServer) error {
	s.close()
	if err := cmp.Or(s.launch(), sleep(ctx, r.opts.Settle)); err != nil {
		return err
	}
	work := fmt.Sprintf("an inbox of %d ended runs of %d bytes", r.opts.Inbox, r.opts.TextBytes)
	var opened, longest time.Duration
	timeFeed := func(user string, conversations int, hold time.Duration) (time.Duration, error) {
		startedAt := time.Now()
		feed, err := s.openFeed(ctx, user, conversations)
		if err != nil {
			return 0, err
		}
		defer feed.Close()
		elapsed := time.Since(startedAt)
		return elapsed, sleep(ctx, hold)
	}
	err := r.addGrowth(work, s, func() (err error) {
		var owner errgroup.Group
		owner.Go(func() (err error) {
			opened, err = timeFeed(userName(0), r.opts.Inbox, r.opts.Hold)
			return err
		})
		for end := time.Now().Add(r.opts.Hold); err == nil && time.Now().Before(end); {
			var elapsed time.Duration
			elapsed, err = timeFeed("neighbour", 1, neighbourInterval)
			longest = max(longest, elapsed)
		}
		return cmp.Or(err, owner.Wait())
	})
	r.addTime(work, "its feed is ready", opened)
	r.addTime(work, "another user's slowest feed", longest)
	return err
}
