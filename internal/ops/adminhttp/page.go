package adminhttp

import (
	"encoding/base64"
	"encoding/json"
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// maxPage is the largest and the default number of items in a page.
const maxPage = 1000

// cursor is a position in a list. Clients see it as base64url text.
type cursor[T any] struct {
	List  string `json:"list"`
	After T      `json:"after"`
}

func encodeCursor[T any](list string, after T) (string, error) {
	data, err := json.Marshal(cursor[T]{list, after})
	return base64.RawURLEncoding.EncodeToString(data), err
}

// decodeCursor returns the zero value for an empty text.
func decodeCursor[T any](list, text string) (T, error) {
	var c cursor[T]
	if text == "" {
		return c.After, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil || c.List != list {
		return c.After, status.ErrBadRequest.Withf("parameter cursor is not a next_cursor of this list")
	}
	return c.After, nil
}

// nextAfter computes the field "after" for the next page from the current one and its items.
type nextAfter func(after json.RawMessage, items []json.RawMessage) (any, error)

// paged handles a list of the admin service, whose reply has its items in the named field.
func paged(field string, next nextAfter) func(*call) error {
	return func(c *call) error {
		limit, err := c.number("limit", maxPage, maxPage)
		if err != nil {
			return err
		}
		after, err := decodeCursor[json.RawMessage](c.operation, c.query["cursor"])
		if err != nil {
			return err
		}
		request := c.urlFields()
		delete(request, "cursor")
		request["limit"] = limit
		if after != nil {
			request["after"] = after
		}
		var page map[string]json.RawMessage
		if err := c.ask(c.operation, request, &page); err != nil {
			return err
		}
		items := []json.RawMessage{}
		if string(page[field]) != "null" {
			if err := json.Unmarshal(page[field], &items); err != nil {
				return err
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
				return err
			}
			if reply["next_cursor"], err = encodeCursor(c.operation, position); err != nil {
				return err
			}
		}
		return c.reply(http.StatusOK, reply)
	}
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
