package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/status"
)

const (
	historyPages    = 2000
	historyStatuses = 200
	// olderStatuses precede those that a page asks for, so that the server has to search.
	olderStatuses = 50
)

// historyPages opens pages with ?history= all at once, each with its own user and conversation.
func (r *costRow) historyPages(ctx context.Context) error {
	if r.server == Before {
		return nil // it ignores the option
	}
	s := r.newStatuswire(r.server, r.binary, historyPages)
	if err := s.startForLoad(ctx, ""); err != nil {
		return err
	}
	all := privateConversations(historyPages, historyPages)
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	categories := status.DefaultCategories()[:4]
	for number := range olderStatuses + historyStatuses {
		for _, c := range all {
			if err := s.publishFiller(ctx, c.ID, categories[number%len(categories)], number); err != nil {
				return err
			}
		}
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	work := fmt.Sprintf("%d pages with %d statuses each", historyPages, historyStatuses)
	return r.addGrowth(work, s, func() error {
		startedAt := time.Now()
		err := loadtest.ForEach(ctx, historyPages, historyPages, func(_ context.Context, i int) error {
			return r.openHistoryPage(ctx, s, i)
		})
		r.addTime(work, "all are complete", time.Since(startedAt))
		return err
	})
}

// openHistoryPage fails unless the history arrives whole and in order, on the first connection.
// The page stays open until ctx ends.
func (r *costRow) openHistoryPage(ctx context.Context, s *statuswireServer, i int) error {
	token, err := s.token(userName(i))
	if err != nil {
		return err
	}
	url := fmt.Sprint(s.endpoints.WS, "/?history=", historyStatuses)
	nc, err := nats.Connect(url, nats.Token(token), nats.Name(rand.Text()), nats.NoReconnect(),
		nats.Timeout(20*time.Second), nats.PingInterval(10*time.Second), // as in the manual's page
		nats.SyncQueueLen(historyStatuses))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, nc.Close)
	sub, err := nc.SubscribeSync(status.ConversationSubjects(status.ConversationID(conversationOf(i))))
	if err != nil {
		return err
	}
	for received := range historyStatuses {
		m, err := sub.NextMsg(r.opts.Patience)
		if err != nil {
			return fmt.Errorf("page %d, after %d statuses: %w", i, received, cmp.Or(nc.LastError(), err))
		}
		if _, number, err := parseStatus(m.Data); err != nil || number != olderStatuses+received {
			return fmt.Errorf("page %d got status %d after %d statuses: %w", i, number, received, cmp.Or(err, errOutOfOrder))
		}
	}
	return nil
}
