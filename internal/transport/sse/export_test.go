package sse

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// ParseEventsQuery parses an events request. after is formatted as an event id.
func ParseEventsQuery(r *http.Request) (categories []string, after string, resumed bool, err error) {
	q, err := parseEventsQuery(r)
	for _, c := range q.categories {
		categories = append(categories, string(c))
	}
	return categories, string(q.from.After.Append(nil)), q.from.Resumed, err
}

// ResumePosition returns the position at which a client with the given event id resumes.
func ResumePosition(c status.ConversationID, id string) (streampos.Position, bool) {
	parsed, ok := cursor.Parse(id)
	return parsed.Position(c), ok
}

// OneLine returns the JSON as it appears in an event.
func OneLine(json string) string { return string(strictjson.OneLine([]byte(json))) }
