//go:build e2e

package e2e

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// lastLiteralSegment matches up to the end of a path's last segment that is not a wildcard.
var lastLiteralSegment = regexp.MustCompile(`^.*/[\w.]+|^/$`)

// testErrorsAreJSON sends each kind of invalid request to every OpenAPI route that s serves.
func testErrorsAreJSON(t *testing.T, s *statuswire, c contract, callers []routeCaller, served func(route string) bool) {
	for _, route := range slices.Sorted(maps.Keys(c.routes)) {
		if !served(route) {
			continue
		}
		method, path, _ := strings.Cut(route, " ")
		operation := c.routes[route].Operation
		needsToken := operation.Security != nil && len(*operation.Security) > 0
		caller := allowedCaller(route, callers)
		for _, tt := range []struct {
			name, method, path, body string
			tokens                   []string
			want                     []int // nil if the request may succeed
		}{
			{"wrong method", http.MethodTrace, path, "", []string{caller.token}, []int{405}},
			{"mistyped path", method, lastLiteralSegment.ReplaceAllString(path, "${0}x"), "", []string{caller.token}, []int{404}},
			{"broken body", method, path, `{"a":`, []string{caller.token}, statusesIf(operation.RequestBody != nil && route != "POST /v1/admin/imports", 400, 401)},
			{"no token", method, path, "", nil, statusesIf(needsToken, 400, 401, 426)},
			{"two Authorization headers", method, path, "", []string{caller.token, caller.token}, statusesIf(needsToken, 400, 401, 426)},
		} {
			if tt.path == "/socket/longpoll" && tt.method == method {
				continue // this route replies with a plain-text 404, because JSON would stall a Phoenix client
			}
			row := routeRow{route: route, url: pathParameter.ReplaceAllStringFunc(tt.path, samplePathValue)}
			req := row.request(t, s, routeCaller{}, []byte(tt.body))
			req.Method = tt.method
			for _, token := range tt.tokens {
				req.Header.Add("Authorization", "Bearer "+token)
			}
			res, err := s.client().Do(req)
			testkit.Must(t, err)
			if tt.want != nil && !slices.Contains(tt.want, res.StatusCode) {
				t.Errorf("%s, %s: status %d, want one of %v", route, tt.name, res.StatusCode, tt.want)
			}
			if res.StatusCode == http.StatusMethodNotAllowed && !strings.Contains(res.Header.Get("Allow"), method) {
				t.Errorf("%s, %s: Allow is %q", route, tt.name, res.Header.Get("Allow"))
			}
			if res.StatusCode >= http.StatusBadRequest {
				checkErrorReply(t, route+", "+tt.name, res)
			}
			res.Body.Close()
		}
	}
}

func checkErrorReply(t *testing.T, request string, res *http.Response) {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	testkit.Must(t, err)
	var reply struct {
		Error struct {
			Code        int
			ErrCode     int `json:"err_code"`
			Description string
		}
	}
	err = json.Unmarshal(body, &reply)
	if e := reply.Error; err != nil || !isJSONContent(res.Header) || e.Code != res.StatusCode || e.ErrCode == 0 || e.Description == "" {
		t.Errorf("%s: got %s, %s, %.200q; want a JSON error with that code", request, res.Status, res.Header.Get("Content-Type"), body)
	}
}

func statusesIf(fails bool, statuses ...int) []int {
	if !fails {
		return nil
	}
	return statuses
}

// samplePathValue returns a value for a wildcard. Only the public routes name a conversation that
// exists, so an admin request that succeeds changes nothing that other tests use.
func samplePathValue(wildcard string) string {
	switch wildcard {
	case "{conversation}":
		return "quiet"
	case "{operation}":
		return "conversation.list"
	}
	return "missing"
}

// allowedCaller returns a caller who may use the route.
func allowedCaller(route string, callers []routeCaller) routeCaller {
	for _, row := range routeRows {
		for _, caller := range callers {
			if row.route == route && slices.Contains(strings.Fields(row.allowed), caller.name) {
				return caller
			}
		}
	}
	return routeCaller{token: "none"}
}
