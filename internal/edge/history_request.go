package edge

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxHistoryRequestBytes limits the payload of a history request. It is several times the
	// size of the largest valid request.
	maxHistoryRequestBytes = 16 << 10
	// maxHistoryCategories limits the lists in a request. A conversation has at most 38
	// categories at a time.
	maxHistoryCategories = 64

	defaultHistoryLimit = 1000

	// maxAgeLimit caps max_age_ms. It exceeds any retention period and fits in a time.Duration.
	maxAgeLimit = 100 * 365 * 24 * time.Hour
)

// historyRequest is the payload of edge.<c>.history:
//
//	{"categories":["engine"],"epoch":"d9fdx0sj3k3z","after":120,"seen":{"engine":130},"since":"2026-01-19T12:00:00Z","limit":1000,"min_priority":"normal"}
//
// Every field is optional, and the payload may be empty.
type historyRequest struct {
	categories  []status.Category
	epoch       string
	keepsEpoch  bool // set by the gateway; see streampos.KeepsEpochField
	after       uint64
	before      uint64 // 0 means no upper bound
	seen        map[status.Category]uint64
	since       time.Time
	maxAge      time.Duration // 0 means any age
	last        int           // 0 means all
	limit       int
	minPriority status.Priority
	deltas      bool
}

// parseHistoryRequest parses the payload. The error is a *status.Error that names the invalid
// field.
func parseHistoryRequest(body []byte, maxLimit int) (historyRequest, error) {
	r := historyRequest{limit: min(defaultHistoryLimit, maxLimit), deltas: true}
	if len(body) > maxHistoryRequestBytes {
		return r, status.ErrBadRequest.Withf("the request has %d bytes, at most %d are allowed", len(body), maxHistoryRequestBytes)
	}
	body = bytes.TrimPrefix(body, []byte(textenc.BOM))
	if len(bytes.TrimSpace(body)) == 0 {
		return r, nil
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return r, status.ErrBadRequest.Withf("the request is not a JSON object")
	}
	seenFields := map[string]bool{}
	hasLimit := false
	for d.More() {
		t, err := d.Token()
		name, ok := t.(string)
		var value json.RawMessage
		if err != nil || !ok || d.Decode(&value) != nil {
			return r, status.ErrBadRequest.Withf("the request is not valid JSON")
		}
		if seenFields[name] {
			return r, status.ErrBadRequest.Withf("field %s appears more than once", status.Quote(name))
		}
		seenFields[name] = true
		isEmptyMap := name == "seen" && string(value) == "[]" // as PHP encodes it
		if string(value) == "null" || isEmptyMap {
			continue
		}
		hasLimit = hasLimit || name == "limit"
		if err := r.set(name, value, maxLimit); err != nil {
			return r, err
		}
	}
	if _, err := d.Token(); err != nil {
		return r, status.ErrBadRequest.Withf("the request is not valid JSON")
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return r, status.ErrBadRequest.Withf("unexpected data after the request's JSON object")
	}
	if r.last > 0 && !hasLimit {
		r.limit = maxLimit // last already limits the reply
	}
	return r, nil
}

// set parses and stores one field.
func (r *historyRequest) set(name string, value json.RawMessage, maxLimit int) error {
	switch name {
	case "categories":
		return r.setCategories(value)
	case "epoch":
		if json.Unmarshal(value, &r.epoch) != nil || len(r.epoch) > streampos.MaxEpochBytes {
			return status.ErrBadRequest.Withf("epoch is %s: it must be a string from a join or history reply", quoteText(value))
		}
	case streampos.KeepsEpochField:
		r.keepsEpoch = true
	case "after":
		return setSequence(&r.after, name, value)
	case "before":
		return r.setBefore(value)
	case "seen":
		return r.setSeen(value)
	case "since":
		var text string
		err := json.Unmarshal(value, &text)
		if err == nil {
			r.since, err = status.ParseTime(text)
		}
		if err != nil {
			return status.ErrBadRequest.Withf("since is %s: write it as \"2024-01-19T12:00:00Z\"", quoteText(value))
		}
	case "limit":
		return setCount(&r.limit, name, value, maxLimit)
	case "last":
		return setCount(&r.last, name, value, maxLimit)
	case "max_age_ms":
		millis, err := strconv.ParseInt(string(value), 10, 64)
		if err != nil || millis < 1 {
			return status.ErrBadRequest.Withf("max_age_ms is %s: it must be a whole number of milliseconds above 0", status.Quote(string(value)))
		}
		r.maxAge = time.Duration(min(millis, maxAgeLimit.Milliseconds())) * time.Millisecond
	case "min_priority":
		if json.Unmarshal(value, &r.minPriority) != nil || !r.minPriority.Known() {
			return status.ErrBadRequest.Withf("min_priority is %s: it must be low, normal, high or urgent", quoteText(value))
		}
	case "deltas":
		if json.Unmarshal(value, &r.deltas) != nil {
			return status.ErrBadRequest.Withf("deltas is %s: it must be true or false", status.Quote(string(value)))
		}
	default:
		return status.ErrBadRequest.Withf("unknown field %s: valid fields are categories, epoch, after, before, seen, since, limit, min_priority, last, max_age_ms, deltas", status.Quote(name))
	}
	return nil
}

// setBefore rejects 0. A page that has no status yet would otherwise get the newest ones as older ones.
func (r *historyRequest) setBefore(value json.RawMessage) error {
	if setSequence(&r.before, "before", value) != nil || r.before == 0 {
		return status.ErrBadRequest.Withf("before is %s: it must be a sequence number above 0", status.Quote(string(value)))
	}
	return nil
}

func (r *historyRequest) setCategories(value json.RawMessage) error {
	var names []string
	if json.Unmarshal(value, &names) != nil {
		return status.ErrBadRequest.Withf("categories is %s: it must be a list of categories", status.Quote(string(value)))
	}
	if len(names) > maxHistoryCategories {
		return status.ErrBadRequest.Withf("categories has %d entries, at most %d are allowed: omit it to select all", len(names), maxHistoryCategories)
	}
	for _, name := range names {
		c, err := status.ParseCategory(name)
		if err != nil {
			return status.ErrBadRequest.Withf("categories: %v", err)
		}
		r.categories = append(r.categories, c)
	}
	return nil
}

func (r *historyRequest) setSeen(value json.RawMessage) error {
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil {
		return status.ErrBadRequest.Withf("seen is %s: it must be an object that maps categories to sequence numbers", status.Quote(string(value)))
	}
	if len(fields) > maxHistoryCategories {
		return status.ErrBadRequest.Withf("seen has %d entries, at most %d are allowed", len(fields), maxHistoryCategories)
	}
	r.seen = make(map[status.Category]uint64, len(fields))
	for name, field := range fields {
		c, err := status.ParseCategory(name)
		if err != nil {
			return status.ErrBadRequest.Withf("seen: %v", err)
		}
		var seq uint64
		if err := setSequence(&seq, "seen."+name, field); err != nil {
			return err
		}
		r.seen[c] = seq
	}
	return nil
}

func setCount(dst *int, name string, value json.RawMessage, maxValue int) error {
	n, err := strconv.Atoi(string(value))
	if err != nil || n < 1 || n > maxValue {
		return status.ErrBadRequest.Withf("%s is %s: it must be a number from 1 to %d", name, status.Quote(string(value)), maxValue)
	}
	*dst = n
	return nil
}

func setSequence(dst *uint64, name string, value json.RawMessage) error {
	n, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil {
		return status.ErrBadRequest.Withf("%s is %s: it must be a sequence number", name, status.Quote(string(value)))
	}
	*dst = n
	return nil
}

// quoteText quotes a JSON value for an error message, without quoting a string twice.
func quoteText(value json.RawMessage) string {
	text := string(value)
	_ = json.Unmarshal(value, &text) // a non-string value is shown unchanged
	return status.Quote(text)
}

// heldPosition returns the position that decides whether the client has deleted statuses. A
// client that pages backwards has the statuses from before on.
func heldPosition(q history.Query) streampos.Position {
	if q.Place.Highest() > 0 {
		return q.Place
	}
	return streampos.Position{Epoch: q.Place.Epoch, After: q.Before}
}

// query converts the request to a history.Query for conversation c.
func (r historyRequest) query(c status.ConversationID) history.Query {
	q := history.Query{
		Conversation:  c,
		Categories:    r.categories,
		Place:         streampos.Position{Epoch: r.epoch, After: r.after, Seen: make(map[string]uint64, len(r.seen))},
		KeepsEpoch:    r.keepsEpoch,
		Before:        r.before,
		Since:         r.since,
		MinPriority:   r.minPriority,
		WithoutDeltas: !r.deltas,
		Last:          r.last,
	}
	if oldest := time.Now().Add(-r.maxAge); r.maxAge > 0 && oldest.After(q.Since) {
		q.Since = oldest
	}
	for category, seq := range r.seen {
		q.Place.Seen[status.Subject(c, category)] = seq
	}
	return q
}
