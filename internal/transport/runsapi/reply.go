package runsapi

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Execute sends the request with ask and returns the reply. The reply to a get has the whole
// text, for which ask is called once per page. Errors of ask are returned unchanged.
func (r Request) Execute(ask func(body []byte) ([]byte, error)) ([]byte, error) {
	reply, err := ask(r.body)
	if err != nil || r.op != "get" {
		return reply, err
	}
	first, err := strictjson.Read(reply)
	if err != nil || first["more"] == nil {
		return reply, err
	}
	var text parts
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
	first["parts"] = text.object()
	return strictjson.WithFields([]byte("{}"), first)
}

// parts joins the text of pages without decoding it, and keeps the order of the names.
type parts []part

type part struct {
	name    string // a valid id, which needs no escapes
	escaped []byte // a JSON string without its quotes
}

func (p *parts) add(object json.RawMessage) error {
	dec := json.NewDecoder(bytes.NewReader(object))
	if _, err := dec.Token(); err != nil {
		return err
	}
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return err
		}
		var quoted json.RawMessage
		if err := dec.Decode(&quoted); err != nil {
			return err
		}
		name, _ := token.(string)
		i := slices.IndexFunc(*p, func(known part) bool { return known.name == name })
		if i < 0 {
			i, *p = len(*p), append(*p, part{name: name})
		}
		(*p)[i].escaped = append((*p)[i].escaped, quoted[1:len(quoted)-1]...)
	}
	return nil
}

func (p parts) object() []byte {
	out := []byte{'{'}
	for i, part := range p {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(append(append(out, `"`+part.name+`":"`...), part.escaped...), '"')
	}
	return append(out, '}')
}
