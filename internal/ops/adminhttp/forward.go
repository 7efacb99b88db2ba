package adminhttp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// serviceTimeout bounds the wait for the admin service or a stream.
const serviceTimeout = 30 * time.Second

// fields holds the JSON fields of a request to the admin service.
type fields map[string]any

// withKey returns the context for requests to the admin service.
func (c *call) withKey(ctx context.Context) context.Context {
	return credential.With(ctx, new(c.identity.Credential()))
}

// send makes one request to the admin service under the key's name, and decodes the reply.
func (c *call) send(operation string, request []byte, reply any) error {
	ctx, cancel := context.WithTimeout(c.r.Context(), serviceTimeout)
	defer cancel()
	select {
	case c.api.pending <- struct{}{}:
		defer func() { <-c.api.pending }()
	case <-ctx.Done():
		return status.ErrUnavailable.Withf("too many admin requests are in progress: try again")
	}
	err := adminrpc.Caller{Conn: c.api.deps.Conn, Name: c.key()}.Send(c.withKey(ctx), operation, request, reply)
	if errors.Is(err, nats.ErrMaxPayload) {
		return httpapi.TooLarge(c.api.deps.Conn.MaxPayload())
	}
	return err
}

func (c *call) request(operation string, request fields, reply any) error {
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return c.send(operation, data, reply)
}

// relay calls the route's operation and passes on its reply.
func (c *call) relay(code int, request fields) error {
	var reply json.RawMessage
	if err := c.request(c.operation, request, &reply); err != nil {
		return err
	}
	return c.r.ReplyRaw(code, reply)
}

// urlFields returns the values of the path and the query.
func (c *call) urlFields() fields {
	f := fields{}
	for _, values := range []map[string]string{c.query, c.pathValues()} {
		for name, value := range values {
			f[name] = value
		}
	}
	return f
}

// bodyFields returns the fields of the body and the path. The body may repeat a value of the
// path, but not contradict it.
func (c *call) bodyFields() (fields, error) {
	data, err := c.body(c.api.deps.Conn.MaxPayload())
	if err != nil {
		return nil, err
	}
	return mergeBody(data, c.pathValues())
}

func mergeBody(data []byte, path map[string]string) (fields, error) {
	var object map[string]json.RawMessage
	if data = httpapi.TrimJSON(data); len(data) > 0 && !strictjson.IsEmptyList(data) {
		if fault := textenc.Check(data); fault != nil {
			return nil, status.ErrBadRequest.Withf("invalid request: %v: write it as UTF-8", fault)
		}
		if data[0] != '{' {
			return nil, status.ErrBadRequest.Withf("invalid request: the body is not a JSON object")
		}
		if strictjson.ShapeOf(data).Entries > strictjson.MaxRequestFields {
			return nil, status.ErrBadRequest.Withf("invalid request: %v", strictjson.ErrTooManyFields)
		}
		if err := json.Unmarshal(data, &object); err != nil {
			return nil, status.ErrBadRequest.Withf("invalid request: the body is not valid JSON: %v", cmp.Or(strictjson.SyntaxError(data), err))
		}
		if repeatsField(data) {
			return nil, status.ErrBadRequest.Withf("invalid request: a field appears more than once: write it once")
		}
	}
	f := fields{}
	for name, raw := range object {
		f[name] = raw
	}
	for name, value := range path {
		for written, raw := range object {
			if !strings.EqualFold(written, name) { // encoding/json ignores case in field names
				continue
			}
			if same := ""; json.Unmarshal(strictjson.QuoteIntegers(raw), &same) != nil || same != value {
				return nil, status.ErrBadRequest.Withf("field %q differs from %s in the path: omit it", name, status.Quote(value))
			}
			delete(f, written)
		}
		f[name] = value
	}
	return f, nil
}

// repeatsField reports whether a valid JSON object has a name twice. It ignores letter case, as
// the admin service does.
func repeatsField(object []byte) bool {
	all, err := strictjson.Read(object)
	names := map[string]bool{}
	for name := range all {
		names[strings.ToLower(name)] = true
	}
	return err != nil || len(names) < len(all)
}

// forward handles a route whose whole request is in the URL.
func forward(c *call) error { return c.relay(http.StatusOK, c.urlFields()) }

// withBody handles a route that takes a JSON object.
func withBody(code int) func(*call) error {
	return func(c *call) error {
		f, err := c.bodyFields()
		if err != nil {
			return err
		}
		return c.relay(code, f)
	}
}

func whoami(c *call) error {
	return c.r.Reply(http.StatusOK, fields{
		"name": c.key(), "role": c.identity.Key.Role,
		"max_payload": c.api.deps.Conn.MaxPayload(), "directory": c.api.deps.DirectoryKind,
	})
}

// showConversation adds when the id was last deleted, by which a viewer knows that what it has read is gone.
func showConversation(c *call) error {
	var reply map[string]json.RawMessage
	if err := c.request(c.operation, c.urlFields(), &reply); err != nil {
		return err
	}
	if deleted := c.api.deps.Cutoffs(status.ConversationID(c.pathValues()["id"])).Time; deleted.Unix() > 0 {
		reply["last_deleted"], _ = deleted.UTC().MarshalJSON() // a stored time always encodes
	}
	return c.r.Reply(http.StatusOK, reply)
}

func putConversation(c *call) error {
	f, err := c.bodyFields()
	if err != nil {
		return err
	}
	var reply struct {
		Conversation json.RawMessage `json:"conversation"`
		Result       string          `json:"result"`
	}
	if err := c.request(c.operation, f, &reply); err != nil {
		return err
	}
	if reply.Result == "created" {
		return c.r.Reply(http.StatusCreated, reply)
	}
	return c.r.Reply(http.StatusOK, reply)
}

func changeMember(c *call) error {
	return c.relay(http.StatusOK, fields{"id": c.r.PathValue("id"), "member": c.r.PathValue("user")})
}

// conversation returns the conversation named in the path.
func (c *call) conversation() (directory.Conversation, error) {
	var reply struct{ Conversation directory.Conversation }
	err := c.request("conversation.show", fields{"id": c.r.PathValue("id"), "brief": true}, &reply)
	return reply.Conversation, err
}

func listMembers(c *call) error {
	conversation, err := c.conversation()
	if err != nil {
		return err
	}
	if conversation.Owner == "" {
		return status.ErrBadRequest.Withf("members are managed in an external directory: list them there")
	}
	return c.r.Reply(http.StatusOK, fields{"owner": conversation.Owner, "members": append([]status.UserID{}, conversation.Members...)})
}

func listCategories(c *call) error {
	conversation, err := c.conversation()
	if err != nil {
		return err
	}
	return c.r.Reply(http.StatusOK, fields{"categories": append(status.DefaultCategories(), conversation.Categories...)})
}

// createKey creates a bearer key unless the body has a public nkey.
func createKey(c *call) error {
	f, err := c.bodyFields()
	if err != nil {
		return err
	}
	unset := func(name string) bool { // generated clients send null or "" for an omitted field
		raw, _ := f[name].(json.RawMessage)
		return raw == nil || string(raw) == "null" || string(raw) == `""`
	}
	if unset("public") && unset("bearer") {
		f["bearer"] = true
	}
	return c.relay(http.StatusCreated, f)
}

// operationPattern matches the form of the admin service's operations. It excludes wildcards
// and further tokens, and the backup service, whose requests need headers.
var operationPattern = regexp.MustCompile(`^(why|(conversation|category|session|node|key|user|token|run|status)\.[a-z-]{1,32})$`)

// rpc passes a request and its reply on unchanged.
func rpc(c *call) error {
	c.operation = c.r.PathValue("operation")
	unknown := httpapi.Errorf(http.StatusNotFound, "unknown operation %s", status.Quote(c.operation))
	if !operationPattern.MatchString(c.operation) {
		return unknown
	}
	if err := c.authorize(c.operation); err != nil {
		return err
	}
	request, err := c.body(c.api.deps.Conn.MaxPayload())
	if err != nil {
		return err
	}
	var reply json.RawMessage
	switch err := c.send(c.operation, request, &reply); {
	case errors.Is(err, nats.ErrMaxPayload): // the limit includes the header
		return httpapi.TooLarge(c.api.deps.Conn.MaxPayload())
	case errors.Is(err, adminrpc.ErrNoService):
		return unknown
	case err != nil:
		return err
	}
	return c.r.ReplyRaw(http.StatusOK, reply)
}
