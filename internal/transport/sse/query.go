package sse

import (
	"cmp"
	"net/http"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// parseFilter reads min_priority and conflate_ms.
func parseFilter(q httpapi.Query) (fanout.Filter, error) {
	millis, err := q.Int("conflate_ms")
	if err != nil {
		return fanout.Filter{}, err
	}
	if millis == nil {
		millis = new(int64)
	}
	f, err := fanout.ParseFilter(q["min_priority"], *millis)
	if err != nil {
		return fanout.Filter{}, status.ErrBadRequest.Withf("parameter %v", err)
	}
	return f, nil
}

// eventsQuery holds the parameters of an events request.
type eventsQuery struct {
	categories []status.Category // empty means all
	from       cursor.Request
	position   bool // send the opening id as an event
	heartbeat  bool // send heartbeats as events
	filter     fanout.Filter
	text       livetext.Option
}

// lastEventID is the header in which a reconnecting EventSource sends the id of its last event
// (WHATWG HTML, section 9.2).
const lastEventID = "Last-Event-ID"

// parseEventsQuery parses an events request. The Last-Event-ID header takes precedence over the
// lastEventId parameter, which polyfills add when they reconnect. That in turn overrides
// last_event_id, which a page sets when it creates an EventSource.
func parseEventsQuery(r *http.Request) (eventsQuery, error) {
	q, err := httpapi.ParseQuery(r.URL.RawQuery, "categories", "last_event_id", "snapshot", "lastEventId", "position", "min_priority", "conflate_ms", "heartbeat", "text", "runs")
	if err != nil {
		return eventsQuery{}, err
	}
	var e eventsQuery
	var errs [5]error
	e.categories, errs[0] = q.Categories()
	e.from.Snapshot, errs[1] = q.Bool("snapshot", false)
	e.position, errs[2] = q.Bool("position", false)
	e.filter, errs[3] = parseFilter(q)
	e.heartbeat, errs[4] = q.Bool("heartbeat", false)
	if err := cmp.Or(errs[:]...); err != nil {
		return eventsQuery{}, err
	}
	if e.text, err = livetext.ParseOption(q["text"], q["runs"]); err != nil {
		return eventsQuery{}, status.ErrBadRequest.Withf("parameter %v", err)
	}
	e.from.ReplaysSnapshot = e.text != livetext.Off
	name := "header " + lastEventID
	id := r.Header.Get(lastEventID)
	for _, parameter := range []string{"lastEventId", "last_event_id"} {
		if id == "" {
			name = "parameter " + parameter
			id = q[parameter]
		}
	}
	if id == "" {
		return e, nil
	}
	var ok bool
	if e.from.After, ok = cursor.Parse(id); !ok {
		return eventsQuery{}, status.ErrBadRequest.Withf("%s %s is not an event id: use an id like 53-d9fdx0sj3k3z, or a sequence number", name, status.Quote(id))
	}
	e.from.Resumed = true
	return e, nil
}
