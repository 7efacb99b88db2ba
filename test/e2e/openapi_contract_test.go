package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
)

// contract is the OpenAPI document of a running server, ready to validate exchanges.
type contract struct {
	doc    *openapi3.T
	routes map[string]*routers.Route // by "METHOD /path"
}

func fetchOpenAPI(t *testing.T, s *statuswire, base string) []byte {
	t.Helper()
	res, err := s.client().Get(base + "/v1/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("GET %s/v1/openapi.json: %s, %v", base, res.Status, err)
	}
	return text
}

func loadContract(t *testing.T, s *statuswire) contract {
	t.Helper()
	var tree any
	if err := json.Unmarshal(fetchOpenAPI(t, s, s.HTTP), &tree); err != nil {
		t.Fatal(err)
	}
	forbidUndocumentedFields(tree)
	text, err := json.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil || !doc.IsOpenAPI31OrLater() {
		t.Fatalf("the document is not valid OpenAPI 3.1: %v", err)
	}
	c := contract{doc, map[string]*routers.Route{}}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			c.routes[method+" "+path] = &routers.Route{Spec: doc, Path: path, PathItem: item, Method: method, Operation: op}
		}
	}
	return c
}

// forbidUndocumentedFields closes every object schema that does not say otherwise. The
// served document leaves them open, so that later versions can add fields.
func forbidUndocumentedFields(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			forbidUndocumentedFields(child)
		}
	case map[string]any:
		for _, child := range node {
			forbidUndocumentedFields(child)
		}
		if node["type"] == "object" && node["additionalProperties"] == nil {
			node["additionalProperties"] = false
		}
	}
}

// input pairs a request with its route. Bodies other than JSON are left to validateItems.
func (c contract) input(t *testing.T, route string, req *http.Request) *openapi3filter.RequestValidationInput {
	t.Helper()
	r := c.routes[route]
	if r == nil {
		t.Fatalf("the OpenAPI document lacks %s", route)
	}
	params := map[string]string{}
	segments := strings.Split(req.URL.Path, "/")
	for i, segment := range strings.Split(r.Path, "/") {
		if name, ok := strings.CutPrefix(segment, "{"); ok {
			params[strings.TrimSuffix(name, "}")] = segments[i]
		}
	}
	return &openapi3filter.RequestValidationInput{Request: req, PathParams: params, Route: r, Options: &openapi3filter.Options{
		AuthenticationFunc:  openapi3filter.NoopAuthenticationFunc,
		SkipSettingDefaults: true,
		ExcludeRequestBody:  req.ContentLength > 0 && !isJSONContent(req.Header),
	}}
}

func isJSONContent(h http.Header) bool {
	return strings.HasPrefix(h.Get("Content-Type"), "application/json")
}

// validateRequest must be called before the request is sent.
func (c contract) validateRequest(t *testing.T, route string, req *http.Request, body []byte) {
	t.Helper()
	in := c.input(t, route, req)
	if err := openapi3filter.ValidateRequest(t.Context(), in); err != nil {
		t.Errorf("%s: the request violates the document: %v", route, err)
	}
	for name := range req.URL.Query() {
		if in.Route.Operation.Parameters.GetByInAndName("query", name) == nil {
			t.Errorf("%s: the document lacks the parameter %s", route, name)
		}
	}
	if len(body) > 0 {
		c.validateItems(t, route, in.Route.Operation.RequestBody.Value.Content, req.Header, body)
	}
}

func (c contract) validateResponse(t *testing.T, route string, res *http.Response, body []byte) {
	t.Helper()
	in := c.input(t, route, res.Request)
	responses := in.Route.Operation.Responses
	documented := responses.Status(res.StatusCode)
	if documented == nil && res.StatusCode >= http.StatusBadRequest {
		documented = responses.Default()
	}
	if documented == nil {
		t.Errorf("%s: the document lacks the status %d", route, res.StatusCode)
		return
	}
	err := openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: res.StatusCode, Header: res.Header, Body: io.NopCloser(bytes.NewReader(body)),
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: !isJSONContent(res.Header)},
	})
	if err != nil {
		t.Errorf("%s: the response violates the document: %v\n%.500s", route, err, body)
	}
	if len(body) > 0 {
		c.validateItems(t, route, documented.Value.Content, res.Header, body)
	}
}

// validateItems checks that the content type is documented, and validates each NDJSON
// line or event against x-itemSchema. OpenAPI 3.1 cannot describe these itself.
func (c contract) validateItems(t *testing.T, route string, content openapi3.Content, h http.Header, body []byte) {
	t.Helper()
	kind, _, _ := mime.ParseMediaType(h.Get("Content-Type"))
	media := content[kind]
	if media == nil {
		t.Errorf("%s: the document lacks the content type %q", route, kind)
		return
	}
	item, ok := media.Extensions["x-itemSchema"].(map[string]any)
	if !ok {
		return
	}
	schema := c.doc.Components.Schemas[strings.TrimPrefix(item["$ref"].(string), "#/components/schemas/")].Value
	items := 0
	for lines := bufio.NewScanner(bytes.NewReader(body)); lines.Scan(); {
		line, isData := strings.CutPrefix(lines.Text(), "data: ")
		if kind == "text/event-stream" && !isData {
			continue
		}
		items++
		var value any
		err := json.Unmarshal([]byte(line), &value)
		if err == nil {
			err = schema.VisitJSON(value, openapi3.EnableJSONSchema2020())
		}
		if err != nil {
			t.Errorf("%s: %s violates the document: %v", route, line, err)
		}
	}
	if items == 0 {
		t.Errorf("%s: no items to validate in %q", route, body)
	}
}
