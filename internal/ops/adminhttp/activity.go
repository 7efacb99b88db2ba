package adminhttp

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

const (
	// activityTimeout keeps the list of conversations usable while the stream is unavailable.
	activityTimeout = 2 * time.Second
	// activityBatch limits the conversations whose last statuses are in memory at once.
	activityBatch = 50
)

type activeConversation struct {
	directory.Conversation
	LastActivity time.Time `json:"last_activity,omitzero"`
}

// listConversations adds the time of each conversation's last status on request. That needs the
// permission to read history.
func listConversations(c *call) error {
	withActivity, err := c.query.LenientBool("activity", false)
	if err == nil && withActivity {
		err = c.authorize(directGet + "STATUS")
	}
	if err != nil {
		return err
	}
	delete(c.query, "activity")
	reply, items, err := c.readPage("conversations", afterField("id"))
	if err != nil {
		return err
	}
	if withActivity {
		list := make([]activeConversation, len(items))
		for i, item := range items {
			if err := json.Unmarshal(item, &list[i]); err != nil {
				return err
			}
		}
		reply["conversations"] = list
		if c.api.readActivity(c.r.Context(), list) != nil {
			reply["activity_partial"] = true
		}
	}
	return c.r.Reply(http.StatusOK, reply)
}

func (a *API) readActivity(ctx context.Context, list []activeConversation) error {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	for batch := range slices.Chunk(list, activityBatch) {
		ids := make([]status.ConversationID, len(batch))
		for i, c := range batch {
			ids[i] = c.ID
		}
		messages, err := a.history.LastOf(ctx, ids)
		if err != nil {
			return err
		}
		for _, m := range messages {
			id, _, _ := status.ParseSubject(m.Subject)
			if i := slices.Index(ids, id); i >= 0 && m.Time.After(batch[i].LastActivity) {
				batch[i].LastActivity = m.Time.UTC()
			}
		}
	}
	return nil
}
