//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// boundaryValues returns the values at a schema's bounds, and odd ones, as far as it allows them.
func boundaryValues(s *openapi3.Schema) []any {
	if s.Format == "date-time" {
		return nil
	}
	values := append([]any{true, false, map[string]any{}, "", "x", "..", "a b", "a\nb", "É", "100ms",
		*cmp.Or(s.Min, new(-1.0)), *cmp.Or(s.Max, new(1e20)), strings.Repeat("x", int(*cmp.Or(s.MaxLength, new(uint64(2000)))))}, s.Enum...)
	if s.Items != nil {
		longest := make([]any, *cmp.Or(s.MaxItems, new(uint64(200))))
		for i := range longest {
			longest[i] = fmt.Sprintf("x%04d", i)
		}
		values = append(values, []any{}, []any{""}, []any{"tool"}, []any{"x", "x"}, s.Items.Value.Enum, longest)
	}
	return slices.DeleteFunc(values, func(v any) bool {
		list, isList := v.([]any)
		return isList && list == nil || s.VisitJSON(v) != nil
	})
}

// parameterText writes a value in the style form, not exploded.
func parameterText(value any) string {
	switch value := value.(type) {
	case float64:
		return fmt.Sprintf("%.0f", value)
	case []any:
		return strings.ReplaceAll(strings.Trim(fmt.Sprint(value), "[]"), " ", ",")
	}
	return fmt.Sprint(value)
}

// The valid values of these parameters come from earlier replies.
var opaqueParameters = []string{"cursor", "kind"}

// These errors depend on stored data, on settings or on another value, and are only described in words.
var errorsBeyondSchema = []string{"unknown_category", "too_many_categories", ": there are ", "add the category workflow", "omit order", "exists and is not a step", "a random token as worker", "needs text=live", "only a completed run has"}

// Each query parameter and body field of each route takes its boundary values in turn.
func TestServerAcceptsValuesThatOpenAPIAllows(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "limits { subscription_changes: 10000 }\n"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	c := loadContract(t, s)
	callers := routeCallers(t, s, c)
	slices.Reverse(callers) // the one with the most rights first
	done := map[string]bool{"POST /v1/admin/restore": true}
	for _, row := range routeRows {
		i := slices.IndexFunc(callers, func(caller routeCaller) bool { return row.status(caller) == row.want })
		if done[row.route] || !strings.Contains(row.route, "/v1/") {
			continue
		}
		done[row.route] = true
		row.body = strings.ReplaceAll(row.body, "WHO", callers[i].name)
		op := c.routes[row.route].Operation
		for _, p := range op.Parameters {
			if p.Value.In != "query" || slices.Contains(opaqueParameters, p.Value.Name) {
				continue
			}
			for _, value := range boundaryValues(p.Value.Schema.Value) {
				req := row.request(t, s, callers[i], nil)
				query := req.URL.Query()
				query.Set(p.Value.Name, parameterText(value))
				req.URL.RawQuery = query.Encode()
				wantValueAccepted(t, s, req, p.Value.Name, value)
			}
		}
		if op.RequestBody == nil {
			continue
		}
		schema := op.RequestBody.Value.Content["application/json"].Schema.Value
		for _, name := range slices.Sorted(maps.Keys(schema.Properties)) {
			property := schema.Properties[name].Value
			if property.Default != nil {
				t.Errorf("%s: %s has a default, so openapi-typescript makes it required", row.route, name)
			}
			for _, value := range boundaryValues(property) {
				var fields map[string]any
				testkit.Must(t, json.Unmarshal([]byte(cmp.Or(row.body, "{}")), &fields))
				fields[name] = value
				if fieldsFit(schema, fields) {
					body, err := json.Marshal(fields)
					testkit.Must(t, err)
					wantValueAccepted(t, s, row.request(t, s, callers[i], body), name, value)
				}
			}
		}
	}
}

// fieldsFit checks the rules between an object's fields. kin-openapi ignores them in a schema
// that has references, so the properties are left out.
func fieldsFit(s *openapi3.Schema, fields map[string]any) bool {
	rules := openapi3.Schema{If: s.If, Then: s.Then, Else: s.Else, DependentRequired: s.DependentRequired}
	return rules.VisitJSON(fields, openapi3.EnableJSONSchema2020()) == nil
}

func wantValueAccepted(t *testing.T, s *statuswire, req *http.Request, name string, value any) {
	t.Helper()
	res, err := s.client().Do(req)
	testkit.Must(t, err)
	defer res.Body.Close()
	if res.StatusCode < 400 || res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusConflict {
		return
	}
	reply, _ := io.ReadAll(res.Body)
	if !slices.ContainsFunc(errorsBeyondSchema, func(text string) bool { return strings.Contains(string(reply), text) }) {
		t.Errorf("%s %s: the document allows %s = %.30q, but the reply is %.300s", req.Method, req.URL.Path, name, fmt.Sprint(value), reply)
	}
}
