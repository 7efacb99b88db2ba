package adminhttp

import (
	"encoding/json"
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// maxPage is the largest and the default number of items in a page.
const maxPage = 1000

// nextAfter computes the field "after" for the next page from the current one and its items.
type nextAfter func(after json.RawMessage, items []json.RawMessage) (any, error)

// paged handles a list of the admin service, whose reply has its items in the named field.
func paged(field string, next nextAfter) func(*call) error {
	return func(c *call) error {
		reply, _, err := c.readPage(field, next)
		if err != nil {
			return err
		}
		return c.r.Reply(http.StatusOK, reply)
	}
}

// readPage returns the reply for one page, and its items.
func (c *call) readPage(field string, next nextAfter) (fields, []json.RawMessage, error) {
	limit, err := c.query.Count("limit", maxPage, maxPage)
	if err != nil {
		return nil, nil, err
	}
	after, err := httpapi.DecodeCursor[json.RawMessage](c.operation, c.query)
	if err != nil {
		return nil, nil, err
	}
	request := c.urlFields()
	delete(request, "cursor")
	request["limit"] = limit
	if after != nil {
		request["after"] = after
	}
	var page map[string]json.RawMessage
	if err := c.request(c.operation, request, &page); err != nil {
		return nil, nil, err
	}
	items := []json.RawMessage{}
	if string(page[field]) != "null" {
		if err := json.Unmarshal(page[field], &items); err != nil {
			return nil, nil, err
		}
	}
	reply := fields{field: items}
	for _, name := range []string{"silent", "total"} {
		if value, ok := page[name]; ok {
			reply[name] = value
		}
	}
	if string(page["more"]) == "true" && len(items) > 0 {
		position, err := next(after, items)
		if err != nil {
			return nil, nil, err
		}
		if reply["next_cursor"], err = httpapi.EncodeCursor(c.operation, position); err != nil {
			return nil, nil, err
		}
	}
	return reply, items, nil
}

// afterEntry continues after the last item itself.
func afterEntry(_ json.RawMessage, items []json.RawMessage) (any, error) {
	return items[len(items)-1], nil
}

// afterField continues after one field of the last item.
func afterField(name string) nextAfter {
	return func(_ json.RawMessage, items []json.RawMessage) (any, error) {
		var last map[string]json.RawMessage
		err := json.Unmarshal(items[len(items)-1], &last)
		return last[name], err
	}
}

// afterSessions continues after the highest session number of each node.
func afterSessions(after json.RawMessage, items []json.RawMessage) (any, error) {
	var numbers map[string]uint64
	if json.Unmarshal(after, &numbers) != nil || numbers == nil { // the first page
		numbers = map[string]uint64{}
	}
	for _, item := range items {
		var s struct{ ID session.ID }
		if err := json.Unmarshal(item, &s); err != nil {
			return nil, err
		}
		numbers[s.ID.Node] = max(numbers[s.ID.Node], s.ID.Number)
	}
	return numbers, nil
}
