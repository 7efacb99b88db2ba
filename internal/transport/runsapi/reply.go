package runsapi

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Execute sends the request with ask and returns the reply. The reply to a get without a cursor
// has the whole text, for which ask is called once per page. Errors of ask are returned unchanged.
func (r Request) Execute(ask func(body []byte) ([]byte, error)) ([]byte, error) {
	reply, err := ask(r.body)
	if err != nil || r.op != "get" || r.paged {
		return reply, err
	}
	first, err := strictjson.Read(reply)
	if err != nil || first["more"] == nil {
		return reply, err
	}
	text := parts{}
	for page := first; ; {
		if err := text.add(page["parts"]); err != nil {
			return nil, err
		}
		cursor, more := strictjson.Text(page["more"])
		if !more {
			break
		}
		next, err := strictjson.Encode(status.RunRequest{Op: r.op, Run: r.run, Cursor: cursor})
		if err == nil {
			reply, err = ask(next)
		}
		if err == nil {
			page, err = strictjson.Read(reply)
		}
		if err != nil {
			return nil, err
		}
	}
	delete(first, "more")
	if first["parts"], err = strictjson.WithFields([]byte("{}"), text); err != nil {
		return nil, err
	}
	return strictjson.WithFields([]byte("{}"), first)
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
