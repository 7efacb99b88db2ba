package sse

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// QueryValues reads a query whose parameters are all known, each there once.
func QueryValues(raw string, known ...string) (map[string]string, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, errors.New("the URL query is malformed: escape any % or ; in it")
	}
	q := make(map[string]string, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		v := values[name]
		switch {
		case !slices.Contains(known, name):
			return nil, fmt.Errorf("unknown parameter %s: valid parameters are %s; send the token in the Authorization header", status.Quote(name), strings.Join(known, ", "))
		case len(v) > 1:
			return nil, fmt.Errorf("parameter %s appears more than once", name)
		}
		q[name] = v[0]
	}
	return q, nil
}

// parseCategories reads "engine,tool": in their order, each once. "" is none.
func parseCategories(q map[string]string) ([]status.Category, error) {
	list, ok := q["categories"]
	if !ok {
		return nil, nil
	}
	var all []status.Category
	for name := range strings.SplitSeq(list, ",") {
		c, err := status.ParseCategory(name)
		if err != nil {
			return nil, fmt.Errorf("parameter categories must be a list like engine,tool: %w", err)
		}
		if !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all, nil
}

// parseFlag reads a parameter that is true or false, and false when it is missing.
func parseFlag(q map[string]string, name string) (bool, error) {
	v, ok := q[name]
	if ok && v != "true" && v != "false" {
		return false, fmt.Errorf("parameter %s is %s: it must be true or false", name, status.Quote(v))
	}
	return v == "true", nil
}

// parseNumber reads a parameter that is a whole number, and nil when it is missing.
func parseNumber(q map[string]string, name string) (*int64, error) {
	v, ok := q[name]
	if !ok {
		return nil, nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("parameter %s is %s: it must be a number", name, status.Quote(v))
	}
	return &n, nil
}

// parseFilter reads min_priority and conflate_ms.
func parseFilter(q map[string]string) (fanout.Filter, error) {
	millis, err := parseNumber(q, "conflate_ms")
	if err != nil {
		return fanout.Filter{}, err
	}
	if millis == nil {
		millis = new(int64)
	}
	f, err := fanout.ParseFilter(q["min_priority"], *millis)
	if err != nil {
		return fanout.Filter{}, fmt.Errorf("parameter %w", err)
	}
	return f, nil
}

// eventsQuery is what a request for events asks for.
type eventsQuery struct {
	categories []status.Category // none: all
	from       cursor.Request
	position   bool // the opening id is an event too
	filter     fanout.Filter
}

// lastEventID is the header that EventSource sends when it comes back (WHATWG
// HTML, section 9.2), with the id of the last event that it has got.
const lastEventID = "Last-Event-ID"

// parseEventsQuery reads it. The header has precedence over the parameter lastEventId, which
// polyfills add when they reconnect, and that over last_event_id, which a page sets when it
// makes a new EventSource.
func parseEventsQuery(r *http.Request) (eventsQuery, error) {
	q, err := QueryValues(r.URL.RawQuery, "categories", "last_event_id", "snapshot", "lastEventId", "position", "min_priority", "conflate_ms")
	if err != nil {
		return eventsQuery{}, err
	}
	var e eventsQuery
	if e.categories, err = parseCategories(q); err != nil {
		return eventsQuery{}, err
	}
	if e.from.Snapshot, err = parseFlag(q, "snapshot"); err != nil {
		return eventsQuery{}, err
	}
	if e.position, err = parseFlag(q, "position"); err != nil {
		return eventsQuery{}, err
	}
	if e.filter, err = parseFilter(q); err != nil {
		return eventsQuery{}, err
	}
	name, id := "header "+lastEventID, r.Header.Get(lastEventID)
	for _, parameter := range []string{"lastEventId", "last_event_id"} {
		if id == "" {
			name, id = "parameter "+parameter, q[parameter]
		}
	}
	if id == "" {
		return e, nil
	}
	var ok bool
	if e.from.After, ok = cursor.Parse(id); !ok {
		return eventsQuery{}, fmt.Errorf("%s %s is not an event id: use an id like 53-d9fdx0sj3k3z, or a sequence number", name, status.Quote(id))
	}
	e.from.Resumed = true
	return e, nil
}

// historyQuery is what a request for the history asks for: what the payload of
// edge.<c>.history has. What the values may be is the edge's to say.
type historyQuery struct {
	Categories   []status.Category `json:"categories,omitempty"` // none: all
	Epoch        string            `json:"epoch,omitempty"`
	After        uint64            `json:"after,omitempty"`
	Since        string            `json:"since,omitempty"`
	Limit        *int64            `json:"limit,omitempty"`
	Last         *int64            `json:"last,omitempty"`
	MaxAgeMillis *int64            `json:"max_age_ms,omitempty"`
	MinPriority  string            `json:"min_priority,omitempty"`
}

func parseHistoryQuery(r *http.Request) (historyQuery, error) {
	q, err := QueryValues(r.URL.RawQuery, "categories", "epoch", "after", "since", "limit", "min_priority", "last", "max_age_ms")
	if err != nil {
		return historyQuery{}, err
	}
	for name, value := range q {
		if value == "" {
			return historyQuery{}, fmt.Errorf("parameter %s is empty: set a value or omit it", name)
		}
	}
	h := historyQuery{Epoch: q["epoch"], Since: q["since"], MinPriority: q["min_priority"]}
	if h.Categories, err = parseCategories(q); err != nil {
		return historyQuery{}, err
	}
	if after, ok := q["after"]; ok {
		if h.After, err = strconv.ParseUint(after, 10, 64); err != nil {
			return historyQuery{}, fmt.Errorf("parameter after is %s: it must be a sequence number", status.Quote(after))
		}
	}
	if h.Limit, err = parseNumber(q, "limit"); err != nil {
		return historyQuery{}, err
	}
	if h.Last, err = parseNumber(q, "last"); err != nil {
		return historyQuery{}, err
	}
	if h.MaxAgeMillis, err = parseNumber(q, "max_age_ms"); err != nil {
		return historyQuery{}, err
	}
	return h, nil
}
