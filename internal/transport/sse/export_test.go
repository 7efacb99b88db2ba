package sse

import (
	"encoding/json"
	"net/http"
	"net/netip"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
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

// HistoryQuery reads the query of a request for the history and makes what the
// edge is asked.
func HistoryQuery(r *http.Request) ([]byte, error) {
	q, err := parseHistoryQuery(r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(q)
}

// From is where somebody begins who has the event with the id.
func From(c status.ConversationID, id string) (streampos.Position, bool) {
	has, ok := cursor.Parse(id)
	return has.Place(c), ok
}

// AwaitWhole waits for a history whose parts and end are there already, and returns
// what is to be written last.
func AwaitWhole() (last string, err error) {
	h := &history{begun: make(chan struct{}), ended: make(chan clienterr.Closing, 1)}
	close(h.begun)
	h.ended <- clienterr.CloseAnswered([]byte("the end"))
	s := &Stream{}
	s.Init(clientconn.NewHub(clientconn.Deps{}, clientconn.Options{}), nil, netip.AddrPort{}, nil, s)
	if err := h.await(s); err != nil {
		return "", err
	}
	return string((<-h.ended).Tail), nil
}

// OneLine is the JSON as it stands in an event.
func OneLine(json string) string { return string(oneLine([]byte(json))) }
