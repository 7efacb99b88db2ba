package runsapi

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// pathBytes is the room in a NATS request for the fields that come from the path.
const pathBytes = 1 << 10

// maxListLimit is the largest page of runs, as in the run service.
const maxListLimit = 100

// firstPage is the cursor with which a client asks for a run's text in pages.
const firstPage = "first"

// Request is an HTTP request that was read completely.
type Request struct {
	Conversation status.ConversationID

	op, run  string
	body     []byte // a status.RunRequest
	longPoll bool
	paged    bool // the client requests further pages itself
}

// Read translates the path, query and body into a request to the run service, which validates
// the values.
func Read(r *httpapi.Request, op runop.Operation) (Request, error) {
	c, err := r.Conversation()
	if err != nil {
		return Request{}, err
	}
	fields, err := queryFields(r, op)
	if err == nil && op.Method != http.MethodGet {
		var inBody map[string]json.RawMessage
		inBody, err = bodyFields(r, op)
		maps.Copy(fields, inBody)
	}
	if err != nil {
		return Request{}, err
	}
	for _, name := range []string{"op", "run", "question"} {
		if fields[name] != nil {
			return Request{}, status.ErrBadRequest.Withf("unknown field %q: the path names the operation, the run and the question", name)
		}
	}
	req := Request{Conversation: c, op: op.Name, run: r.PathValue("run"), longPoll: fields["wait"] != nil}
	if cursor, ok := strictjson.Text(fields["cursor"]); ok && op.Name == runop.Get {
		req.paged = cursor != ""
		if cursor == firstPage {
			delete(fields, "cursor")
		}
	}
	req.body, err = strictjson.Encode(status.RunRequest{Op: op.Name, Run: req.run, Question: r.PathValue("question")})
	if err == nil {
		req.body, err = strictjson.WithFields(req.body, fields)
	}
	if err != nil {
		return Request{}, status.ErrBadRequest.Withf("request is invalid: %v", err)
	}
	return req, nil
}

// queryFields returns the query parameters as JSON fields.
func queryFields(r *httpapi.Request, op runop.Operation) (map[string]json.RawMessage, error) {
	q, err := httpapi.ParseQuery(r.URL.RawQuery, op.QueryParameters()...)
	if err != nil {
		return nil, err
	}
	fields := map[string]json.RawMessage{}
	for name, text := range q {
		var value any = text
		switch name {
		case "parts", "steps":
			value, err = q.LenientBool(name, true)
		case "tail":
			value, err = q.LenientBool(name, false)
		case "rev":
			value, err = q.Sequence(name)
		case "limit":
			value, err = q.Count(name, 0, maxListLimit)
		}
		if err != nil {
			return nil, err
		}
		fields[name], _ = strictjson.Encode(value) // strings, numbers and booleans always encode
	}
	return fields, nil
}

// bodyFields returns the fields of a JSON object. An empty body has none.
func bodyFields(r *httpapi.Request, op runop.Operation) (map[string]json.RawMessage, error) {
	limit := int64(status.MaxMessageBytes)
	if op.Effect == runop.Writes && !op.Allows("user") {
		limit = runop.MaxServiceRequestBytes
	}
	body, err := r.ReadBody(limit - pathBytes)
	if e, ok := err.(*status.Error); ok && e.Code == http.StatusRequestEntityTooLarge { // keep the released err_code, too_large
		err = httpapi.FromNATS(status.ErrTooLarge.Withf("%s", e.Description))
	}
	if body = httpapi.TrimJSON(body); err != nil || len(body) == 0 || strictjson.IsEmptyList(body) {
		return nil, err
	}
	fields, err := strictjson.ReadRequest(body)
	if err != nil {
		return nil, status.ErrBadRequest.Withf("the body is invalid: %v", strictjson.WithPosition(body, err))
	}
	return fields, nil
}

// Execute passes the request to send and returns the HTTP reply. A get without a cursor returns
// the whole text, for which send is called once per page. If there are several, the reply is
// written to w instead: see runop.StreamPages. Errors of send are returned unchanged.
func (r Request) Execute(w io.Writer, send func(body []byte) ([]byte, error)) ([]byte, error) {
	reply, err := send(r.body)
	switch {
	case err != nil:
		return nil, err
	case r.op == runop.List:
		return httpapi.WithNextCursor(reply)
	case r.op != runop.Get || r.paged:
		return reply, nil
	}
	return runop.StreamPages(w, reply, func(cursor string) ([]byte, error) {
		next, err := strictjson.Encode(status.RunRequest{Op: r.op, Run: r.run, Cursor: cursor})
		if err != nil {
			return nil, err
		}
		return send(next)
	})
}
