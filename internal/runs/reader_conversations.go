package runs

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// conversationPageBytes ends one reply of the owner.
const conversationPageBytes = 64 << 10

type conversationPage struct {
	IDs  []status.ConversationID `json:"ids"`
	More bool                    `json:"more"`
}

// Conversations returns the ids of the conversations that have a run, sorted. It never waits for storage.
func (s *Service) Conversations(ctx context.Context) (all []status.ConversationID, _ error) {
	for after := status.ConversationID(""); ; after = all[len(all)-1] {
		request := status.RunRequest{Op: runop.List, Parts: new(false)}
		data, statusErr := s.do(ctx, call{Sender: Sender{Role: roleFeed}, Request: request, ListAfter: &after})
		if statusErr != nil {
			return nil, statusErr
		}
		var page conversationPage
		if err := json.Unmarshal(data, &page); err != nil {
			return nil, errUnavailable
		}
		all = append(all, page.IDs...)
		if !page.More {
			return all, nil
		}
	}
}

func (rd *reader) conversationsAfter(after status.ConversationID) conversationPage {
	rd.table.mu.Lock()
	ids := rd.table.catalog.ConversationsAfter(after)
	rd.table.mu.Unlock()
	slices.Sort(ids)
	size := 0
	for i, id := range ids {
		if size > conversationPageBytes {
			return conversationPage{IDs: ids[:i], More: true}
		}
		size += len(id) + len(`"",`)
	}
	return conversationPage{IDs: ids}
}
