package runop

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// JoinPages returns a run with its whole text, given the first reply to a get. It calls next
// with the "more" of each page, and returns the errors of next unchanged.
func JoinPages(reply []byte, next func(cursor string) ([]byte, error)) ([]byte, error) {
	first, err := strictjson.Read(reply)
	if err != nil || first["more"] == nil {
		return reply, err
	}
	text := parts{}
	if err := eachPage(first, next, text.add); err != nil {
		return nil, err
	}
	delete(first, "more")
	if first["parts"], err = strictjson.WithFields([]byte("{}"), text); err != nil {
		return nil, err
	}
	return strictjson.WithFields([]byte("{}"), first)
}

// eachPage calls visit with the "parts" of a page and of those that follow it.
func eachPage(page map[string]json.RawMessage, next func(cursor string) ([]byte, error), visit func(json.RawMessage) error) error {
	for {
		cursor, more := strictjson.Text(page["more"])
		if err := visit(page["parts"]); err != nil || !more {
			return err
		}
		reply, err := next(cursor)
		if err == nil {
			page, err = strictjson.Read(reply)
		}
		if err != nil {
			return err
		}
	}
}

// parts joins the text of pages without decoding it. Each value is a JSON string.
type parts map[string]json.RawMessage

func (p parts) add(object json.RawMessage) error {
	page, err := strictjson.Read(object)
	for name, quoted := range page {
		if before := p[name]; before != nil {
			quoted = append(before[:len(before)-1], quoted[1:]...)
		}
		p[name] = quoted
	}
	return err
}
