package history

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/status"
)

// listTimeout limits Conversations. A million subjects take seconds.
const listTimeout = 30 * time.Second

// Conversations returns the conversations that have a stored status.
func (r *Reader) Conversations(ctx context.Context) (map[status.ConversationID]struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	found := map[status.ConversationID]struct{}{}
	for offset := 0; ; {
		page, err := r.subjectsFrom(ctx, offset)
		if err != nil {
			return nil, fmt.Errorf("list the stream's subjects: %w", err)
		}
		for subject := range page.State.Subjects {
			if c, ok := status.ConversationOf(subject); ok {
				found[c] = struct{}{}
			}
		}
		offset += len(page.State.Subjects)
		if len(page.State.Subjects) == 0 || offset >= page.Total {
			return found, nil
		}
	}
}

// subjectsFrom sends its request only once, because the server has to sort all subjects for it.
func (r *Reader) subjectsFrom(ctx context.Context, offset int) (page infoReply, err error) {
	nc, err := r.smallReads.acquire(ctx)
	if err != nil {
		return page, err
	}
	defer r.smallReads.release(nc)
	body, _ := json.Marshal(infoRequest{SubjectsFilter: status.AllSubjects, Offset: offset}) // always encodes
	m, err := nc.RequestWithContext(ctx, streamInfoSubject, body)
	if err == nil {
		err = json.Unmarshal(m.Data, &page)
	}
	if err == nil && page.Error != nil {
		err = fmt.Errorf("%w: %s", ErrUnavailable, page.Error.Description)
	}
	return page, err
}
