package runsapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// maxBodyBytes leaves room in a NATS request for the fields that come from the path.
const maxBodyBytes = status.MaxMessageBytes - 1<<10

// firstPage is the cursor that begins to get a run in pages.
const firstPage = "first"

// Request is an HTTP request that was read completely.
type Request struct {
	conversation status.ConversationID
	op, run      string
	body         []byte // a status.RunRequest
	waits        bool   // it is a long poll
	paged        bool   // the client follows "more" itself
}

// Read reads the path, query and body. The values are validated later, by the run service.
// The code of the error is an HTTP status.
func (o Operation) Read(r *http.Request) (Request, *status.Error) {
	c, err := status.ParseConversationID(r.PathValue("conversation"))
	if err != nil {
		return Request{}, status.ErrBadRequest.Withf("%v", err)
	}
	fields, bad := o.readQuery(r.URL.RawQuery)
	if bad == nil && o.method != http.MethodGet {
		fields, bad = readBody(r)
	}
	if bad != nil {
		return Request{}, bad
	}
	for _, name := range []string{"op", "run", "question"} {
		if fields[name] != nil {
			return Request{}, status.ErrBadRequest.Withf("unknown field %q: the path names the operation, the run and the question", name)
		}
	}
	req := Request{conversation: c, op: o.op, run: r.PathValue("run"), waits: fields["wait"] != nil}
	if cursor, ok := strictjson.Text(fields["cursor"]); ok && o.op == "get" {
		if req.paged = cursor != ""; cursor == firstPage {
			delete(fields, "cursor")
		}
	}
	req.body, err = strictjson.Encode(status.RunRequest{Op: o.op, Run: req.run, Question: r.PathValue("question")})
	if err == nil {
		req.body, err = strictjson.WithFields(req.body, fields)
	}
	if err != nil {
		return Request{}, status.ErrBadRequest.Withf("request is invalid: %v", err)
	}
	return req, nil
}

// readQuery returns the parameters as JSON fields.
func (o Operation) readQuery(raw string) (map[string]json.RawMessage, *status.Error) {
	if len(o.query) == 0 && raw != "" {
		return nil, status.ErrBadRequest.Withf("this endpoint takes no parameters: send fields in a JSON body, and the token in the Authorization header")
	}
	query, err := sse.QueryValues(raw, o.query...)
	if err != nil {
		return nil, status.ErrBadRequest.Withf("%v", err)
	}
	fields := map[string]json.RawMessage{}
	for _, name := range o.query {
		text, ok := query[name]
		if !ok {
			continue
		}
		var value any = text
		switch name {
		case "parts":
			if value, err = strconv.ParseBool(text); err != nil {
				return nil, status.ErrBadRequest.Withf("parts is %s: use true or false", status.Quote(text))
			}
		case "rev":
			if value, err = strconv.ParseUint(text, 10, 64); err != nil {
				return nil, status.ErrBadRequest.Withf("rev is %s: use the rev of an earlier reply", status.Quote(text))
			}
		case "limit":
			n, err := strconv.Atoi(text)
			if value = n; err != nil || n < 1 {
				return nil, status.ErrBadRequest.Withf("limit is %s: use a number from 1 to 100", status.Quote(text))
			}
		}
		fields[name], _ = strictjson.Encode(value) // strings, numbers and booleans always encode
	}
	return fields, nil
}

// readBody returns the fields of a JSON object, whatever the Content-Type says. An empty body
// has none. The listener's read timeout applies.
func readBody(r *http.Request) (map[string]json.RawMessage, *status.Error) {
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && !strings.EqualFold(encoding, "identity") {
		return nil, withCode(http.StatusUnsupportedMediaType, status.ErrBadRequest.Withf("Content-Encoding %s is not supported: send the body uncompressed", status.Quote(encoding)))
	}
	var body []byte
	var err error
	if r.ContentLength <= maxBodyBytes {
		body, err = io.ReadAll(io.LimitReader(r.Body, maxBodyBytes+1))
	}
	switch {
	case r.ContentLength > maxBodyBytes || len(body) > maxBodyBytes:
		return nil, forHTTP(status.ErrTooLarge.Withf("the body has more than %d bytes: shorten it", maxBodyBytes))
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, withCode(http.StatusRequestTimeout, status.ErrBadRequest.Withf("the body arrived too slowly: send it again"))
	case err != nil:
		return nil, status.ErrBadRequest.Withf("the body is incomplete, or its chunked encoding is invalid")
	}
	if body = bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\ufeff"))); len(body) == 0 {
		return nil, nil
	}
	fields, err := strictjson.Read(body)
	if err != nil {
		return nil, status.ErrBadRequest.Withf("the body is invalid: %v", err)
	}
	return fields, nil
}
