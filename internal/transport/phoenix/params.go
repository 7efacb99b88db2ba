package phoenix

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// joinParams are the params of phx_join. Others are ignored, as in a Phoenix channel, and
// null is the same as absent.
type joinParams struct {
	categories []status.Category
	from       cursor.Request
	filter     fanout.Filter
	text       livetext.Option
	extended   bool // an extension param was given, so replies include extension fields
}

func parseJoinParams(payload []byte) (joinParams, *failure) {
	if string(payload) == "null" {
		return joinParams{}, nil
	}
	fields, err := strictjson.Select(payload, "categories", "last_event_id", "snapshot", "min_priority", "conflate_ms", "text", "runs")
	if err != nil {
		return joinParams{}, invalidPayload("the params must be a JSON object")
	}
	p := joinParams{extended: fields["categories"] != nil || fields["last_event_id"] != nil || fields["snapshot"] != nil}
	var id, minPriority, text, runs string
	var conflateMillis int64
	for _, param := range []struct {
		name, want string
		into       any
	}{
		{"last_event_id", "a string", &id},
		{"snapshot", "true or false", &p.from.Snapshot},
		{"min_priority", "a string", &minPriority},
		{"conflate_ms", "a whole number", &conflateMillis},
		{"text", "a string", &text},
	} {
		if raw := fields[param.name]; raw != nil && json.Unmarshal(raw, param.into) != nil {
			return joinParams{}, invalidPayload("%s must be %s", param.name, param.want)
		}
	}
	if p.filter, err = fanout.ParseFilter(minPriority, conflateMillis); err != nil {
		return joinParams{}, invalidPayload("%v", err)
	}
	_ = json.Unmarshal(fields["runs"], &runs) // any other value is the application's own
	if p.text, err = livetext.ParseOption(text, runs); err != nil {
		return joinParams{}, invalidPayload("%v", err)
	}
	p.from.ReplaysSnapshot = p.text != livetext.Off
	p.from.After, p.from.Resumed = cursor.Parse(id)
	if id != "" && !p.from.Resumed {
		return joinParams{}, invalidPayload("last_event_id %s is not an event id: use the event_id of a status_update", status.Quote(id))
	}
	var failed *failure
	if raw := fields["categories"]; raw != nil {
		p.categories, failed = parseCategories(raw)
	}
	return p, failed
}

// parseChange reads the payload of subscribe_categories and unsubscribe_categories.
func parseChange(payload []byte) ([]status.Category, *failure) {
	fields, _ := strictjson.Select(payload, "categories")
	return parseCategories(fields["categories"])
}

// parseCategories returns the names in order, without duplicates.
func parseCategories(raw json.RawMessage) (all []status.Category, failed *failure) {
	names, ok := strictjson.Texts(raw)
	if !ok {
		return nil, invalidPayload(`categories must be a list of strings, as in {"categories":["tool"]}`)
	}
	seen := map[status.Category]bool{}
	for _, name := range names {
		c, err := status.ParseCategory(name)
		if err != nil {
			return nil, invalidCategories("%v", err)
		}
		if !seen[c] {
			all = append(all, c)
			seen[c] = true
		}
	}
	return all, nil
}
