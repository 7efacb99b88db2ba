// Package openapi serves the OpenAPI 3.1 description of every HTTP route. The source is
// openapi.yaml; the end-to-end tests compare it with the routes and replies of a real server.
package openapi

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

//go:embed openapi.yaml
var source []byte

// document is the description as served.
type document struct {
	json []byte
	etag string
}

// load converts the source on first use, so that a server that never serves it does not pay for
// the conversion.
var load = sync.OnceValues(func() (document, error) {
	var tree map[string]any
	if err := yaml.Unmarshal(source, &tree); err != nil {
		return document{}, fmt.Errorf("parse openapi.yaml: %w", err)
	}
	delete(tree, "x-anchors") // already expanded where they are used
	text, err := json.Marshal(tree)
	if err != nil {
		return document{}, fmt.Errorf("convert openapi.yaml: %w", err)
	}
	sum := sha256.Sum256(text)
	return document{text, fmt.Sprintf(`"%x"`, sum[:16])}, nil
})

// Serve replies with the description as JSON. It is the same on every server of a
// version and holds no secrets, so it needs no token and any origin may read it.
func Serve(w http.ResponseWriter, r *http.Request) {
	doc, err := load()
	if err != nil {
		httpapi.Fail(w, r, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", doc.etag)
	h.Set("Access-Control-Allow-Origin", "*")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(doc.json))
}
