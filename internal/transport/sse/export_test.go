package sse

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// ParseEventsQuery reads the query of a request for events; after as an id of an
// event.
func ParseEventsQuery(r *http.Request) (categories []string, after string, resumed bool, err error) {
	q, err := parseEventsQuery(r)
	for _, c := range q.categories {
		categories = append(categories, string(c))
	}
	return categories, string(q.from.After.Append(nil)), q.from.Resumed, err
}

// From is where somebody begins who has the event with the id.
func ResumePosition(c status.ConversationID, id string) (streampos.Position, bool) {
	parsed, ok := cursor.Parse(id)
	return parsed.Position(c), ok
}

// OneLine is the JSON as it stands in an event.
func OneLine(json string) string { return string(strictjson.OneLine([]byte(json))) }
