package adminhttp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxPageBytes ends a page of history early.
	maxPageBytes = 4 << 20
	// maxLast limits the parameter last, as in the public history.
	maxLast = 10_000
)

type storedStatus struct {
	Seq      uint64          `json:"seq"`
	Time     time.Time       `json:"time"`
	Category status.Category `json:"category"`
	Status   json.RawMessage `json:"status"`
}

type historyPage struct {
	Statuses   []storedStatus `json:"statuses"`
	Epoch      string         `json:"epoch"`
	Truncated  uint64         `json:"truncated,omitempty"`
	NextCursor string         `json:"next_cursor,omitempty"`
}

type historyPosition struct {
	Epoch string `json:"epoch"`
	Seq   uint64 `json:"seq"`
}

func readHistory(c *call) error {
	list := "history." + c.path["id"]
	query, err := c.historyQuery(list)
	if err != nil {
		return err
	}
	limit, err := c.number("limit", maxPage, maxPage)
	if err != nil {
		return err
	}
	if _, err := c.conversation(); err != nil { // also validates the id
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), serviceTimeout)
	defer cancel()
	page, more, err := historyPageOf(ctx, c.api.history.Replay(query), limit)
	if errors.Is(err, history.ErrAheadOfStream) {
		return status.ErrAheadOfStream
	}
	if err == nil && more {
		page.NextCursor, err = encodeCursor(list, historyPosition{page.Epoch, page.Statuses[len(page.Statuses)-1].Seq})
	}
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, page)
}

func (c *call) historyQuery(list string) (q history.Query, err error) {
	q.Conversation = status.ConversationID(c.path["id"])
	if names, ok := c.query["categories"]; ok {
		for name := range strings.SplitSeq(names, ",") {
			category, err := status.ParseCategory(name)
			if err != nil {
				return q, status.ErrBadRequest.Withf("parameter categories must be a list like engine,tool: %v", err)
			}
			q.Categories = append(q.Categories, category)
		}
		slices.Sort(q.Categories)
		q.Categories = slices.Compact(q.Categories)
	}
	if q.Since, err = c.since(); err != nil {
		return q, err
	}
	if q.Last, err = c.number("last", 0, maxLast); err != nil {
		return q, err
	}
	after, err := decodeCursor[historyPosition](list, c.query["cursor"])
	if after.Seq > 0 {
		q.Place.Epoch, q.Place.After, q.Last = after.Epoch, after.Seq, 0 // last has chosen the first page
	}
	return q, err
}

// historyPageOf reads one status beyond the page, to know whether there is more.
func historyPageOf(ctx context.Context, replay *history.Replay, limit int) (page historyPage, more bool, err error) {
	page.Statuses = []storedStatus{}
	size := 0
	for {
		batch, err := replay.Next(ctx, limit+1-len(page.Statuses))
		if err != nil {
			return page, false, err
		}
		page.Epoch, page.Truncated = batch.Epoch, cmp.Or(page.Truncated, batch.Truncated)
		for _, m := range batch.Messages {
			if len(page.Statuses) == limit || size > maxPageBytes {
				return page, true, nil
			}
			_, category, err := status.ParseSubject(m.Subject)
			if err != nil {
				return page, false, err
			}
			page.Statuses = append(page.Statuses, storedStatus{m.Sequence, m.Time.UTC(), category, slices.Clone(m.Data)})
			size += len(m.Data)
		}
		if batch.Done {
			return page, false, nil
		}
	}
}
