package openapi_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/statuswire/statuswire/internal/protocol/openapi"
)

func TestServeReturnsValidDocument(t *testing.T) {
	req, res := httptest.NewRequest(http.MethodGet, "/v1/openapi.json", nil), httptest.NewRecorder()
	openapi.Serve(res, req)
	doc, err := openapi3.NewLoader().LoadFromData(res.Body.Bytes())
	if err != nil {
		t.Fatalf("%v\n%.200s", err, res.Body)
	}
	if err := doc.Validate(t.Context()); err != nil || !doc.IsOpenAPI31OrLater() {
		t.Errorf("the document is not valid OpenAPI 3.1: %v", err)
	}

	from := url.URL{Path: "/status/v1/openapi.json"}
	if server, err := from.Parse(doc.Servers[0].URL); err != nil || server.Path != "/status/" {
		t.Errorf("behind a proxy at /status/, the server is %v (%v)", server, err)
	}

	req.Header.Set("If-None-Match", res.Header().Get("ETag"))
	res = httptest.NewRecorder()
	openapi.Serve(res, req)
	if res.Code != http.StatusNotModified {
		t.Errorf("with the ETag: status %d, want 304", res.Code)
	}
}
