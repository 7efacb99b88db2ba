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

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxPageBytes is the size at which a page of history ends early.
	maxPageBytes = 4 << 20
	// maxScannedBytes is the counterpart of maxScanned for large statuses.
	maxScannedBytes = 16 << 20
	// maxLast limits the "last" parameter, as in the public history API.
	maxLast = 10_000
)

type storedStatus struct {
	Seq      uint64          `json:"seq"`
	Time     time.Time       `json:"time"`
	Category status.Category `json:"category"`
	Status   json.RawMessage `json:"status"`
}

type historyPage struct {
	Statuses []storedStatus `json:"statuses"`
	Epoch    string         `json:"epoch"`
	// UpTo is the value of the "after" parameter that continues with newer statuses. It is
	// omitted from later pages of a newest-first list.
	UpTo       *uint64 `json:"up_to_seq,omitempty"`
	Truncated  uint64  `json:"truncated,omitempty"`
	NextCursor string  `json:"next_cursor,omitempty"`
}

type historyPosition struct {
	Epoch string `json:"epoch"`
	Seq   uint64 `json:"seq"`
}

// historyRead is one request for history, and the page that it fills.
type historyRead struct {
	window
	query     history.Query
	run, text string // filters; text is lowercased

	page                    historyPage
	pageBytes, scannedBytes int
}

func readHistory(c *call) error {
	h, err := c.historyRead()
	if err != nil {
		return err
	}
	list := h.list("history." + c.r.PathValue("id"))
	position, err := httpapi.DecodeCursor[historyPosition](list, c.query)
	if err != nil {
		return err
	}
	if _, err := c.conversation(); err != nil { // also validates the id
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), serviceTimeout)
	defer cancel()
	read := h.oldestFirst
	if h.newest {
		read = h.newestFirst
	}
	next, err := read(ctx, c.api, position)
	if errors.Is(err, history.ErrAheadOfStream) {
		return status.ErrAheadOfStream
	}
	if err == nil && next > 0 {
		h.page.NextCursor, err = httpapi.EncodeCursor(list, historyPosition{h.page.Epoch, next})
	}
	if err != nil {
		return err
	}
	c.api.reads.Record(c.key(), h.query.Conversation, "history")
	return c.r.Reply(http.StatusOK, h.page)
}

func (c *call) historyRead() (*historyRead, error) {
	w, err := c.window()
	if err != nil {
		return nil, err
	}
	h := &historyRead{window: w, run: c.query["run"], text: strings.ToLower(c.query["q"]), page: historyPage{Statuses: []storedStatus{}}}
	q := &h.query
	q.Conversation = status.ConversationID(c.r.PathValue("id"))
	q.Since = w.since
	q.Place.After = w.after
	q.Place.Epoch = c.query["epoch"]
	if q.Categories, err = c.query.Categories(); err != nil {
		return nil, err
	}
	slices.Sort(q.Categories)
	q.MinPriority = status.Priority(strings.ToLower(c.query["min_priority"]))
	if q.MinPriority != "" && !q.MinPriority.Known() {
		return nil, c.query.Invalid("min_priority", "use low, normal, high or urgent")
	}
	if q.Last, err = c.query.Count("last", 0, maxLast); err != nil {
		return nil, err
	}
	conflictsWithLast := w.newest || !w.until.IsZero() || h.run != "" || h.text != ""
	if q.Last > 0 && conflictsWithLast {
		return nil, status.ErrBadRequest.Withf("parameter last cannot be combined with order=newest, until, run or q: use order=newest with limit")
	}
	return h, nil
}

// add appends a status to the page if it matches the filters. It returns false if the page is
// complete without that status.
func (h *historyRead) add(m message) bool {
	h.scannedBytes += len(m.data)
	if h.scannedBytes > maxScannedBytes {
		return false
	}
	_, category, err := status.ParseSubject(m.subject)
	if err != nil || !h.matches(category, m) {
		return true
	}
	if len(h.page.Statuses) == h.limit || h.pageBytes > maxPageBytes {
		return false
	}
	h.page.Statuses = append(h.page.Statuses, storedStatus{m.seq, m.time.UTC(), category, slices.Clone(m.data)})
	h.pageBytes += len(m.data)
	return true
}

func (h *historyRead) matches(category status.Category, m message) bool {
	switch q := h.query; {
	case len(q.Categories) > 0 && !slices.Contains(q.Categories, category):
		return false
	case q.MinPriority != "" && !status.Priority(m.header.Get(status.HeaderPriority)).AtLeast(q.MinPriority):
		return false
	case h.run == "" && h.text == "":
		return true
	}
	var object map[string]any           // not a struct, which would match field names in any letter case
	_ = json.Unmarshal(m.data, &object) // a number that overflows leaves the other fields intact
	text, _ := object["text"].(string)
	return (h.run == "" || object["run"] == h.run) && strings.Contains(strings.ToLower(text), h.text)
}

// oldestFirst fills the page and returns the sequence after which the next page starts, or 0.
func (h *historyRead) oldestFirst(ctx context.Context, a *API, from historyPosition) (next uint64, err error) {
	q := h.query
	if from.Seq > 0 {
		q.Place.Epoch = from.Epoch
		q.Place.After = from.Seq
		q.Last = 0 // "last" applies only to the first page
	}
	upTo := q.Place.After
	scanned := 0
	h.page.UpTo = &upTo
	for replay := a.history.Replay(q); ; {
		// One status beyond the page shows whether there is more.
		batch, err := replay.Next(ctx, max(h.limit+1-len(h.page.Statuses), scanned/2))
		if err != nil {
			return 0, err
		}
		h.page.Epoch = batch.Epoch
		h.page.Truncated = cmp.Or(h.page.Truncated, batch.Truncated)
		for _, m := range batch.Messages {
			if h.endsBefore(m.Time) {
				return 0, nil
			}
			scanned++
			if scanned > maxScanned || !h.add(message{m.Sequence, m.Time, m.Subject, m.Header.Map(), m.Data}) {
				return upTo, nil
			}
			upTo = m.Sequence
		}
		upTo = max(upTo, batch.UpTo)
		if batch.Done {
			return 0, nil
		}
	}
}

// newestFirst fills the page and returns the sequence below which the next page starts, or 0.
func (h *historyRead) newestFirst(ctx context.Context, a *API, from historyPosition) (next uint64, err error) {
	if h.page.Epoch, err = a.history.Epoch(ctx); err != nil {
		return 0, err
	}
	if known := cmp.Or(from.Epoch, h.query.Place.Epoch); known != "" && !a.history.Starts().Accepts(known, max(from.Seq, h.query.Place.After+1)-1) {
		return 0, history.ErrAheadOfStream
	}
	subject := status.ConversationSubjects(h.query.Conversation)
	if len(h.query.Categories) == 1 {
		subject = status.Subject(h.query.Conversation, h.query.Categories[0])
	}
	var highest uint64
	if from.Seq == 0 {
		h.page.UpTo = &highest
	}
	next, err = scan{a.deps.Conn, "STATUS", subject, h.period, maxScanned, a.deps.Cutoffs}.backward(ctx, from.Seq, func(m message) bool {
		highest = max(highest, m.seq)
		return h.add(m)
	})
	if err != nil || next > 0 {
		return next, err
	}
	oldest, err := a.history.Replay(h.query).Next(ctx, 1)
	h.page.Truncated = oldest.Truncated
	return 0, err
}
