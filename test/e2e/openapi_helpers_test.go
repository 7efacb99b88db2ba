package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The callers allowed on a route, as space-separated names. A name is a key role, "user",
// "revoked", "nobody", or "backend" for a service key with every optional permission.
const (
	forOperator = "operator"
	forViewers  = "viewer operator"
	forManagers = "manager operator"
	forAdmins   = "viewer manager operator"
	forService  = "service backend"
	forBackEnd  = "backend"
	forUser     = "user"
	forBoth     = "user service backend"
	forAnybody  = "*"
)

// routeRow is one request, which every caller sends. In url and body, WHO is the caller's
// name, so that each allowed caller changes records of its own.
type routeRow struct {
	route   string // as in the OpenAPI document
	allowed string
	want    int    // the status for an allowed caller
	url     string // default: the route's path
	body    string
	kind    string // content type of the body; default JSON
	invalid bool   // the request violates the document on purpose
}

const (
	publishRoute      = "POST /v1/conversations/{conversation}/statuses"
	publishURL        = "/v1/conversations/c1/statuses"
	sampleStatus      = `{"category":"tool","text":"a","priority":"high","metadata":{"step":1},"extra":[1]}`
	adminC            = "/v1/admin/conversations"
	conversationRoute = "/v1/conversations/{conversation}"
	runsRoute         = "/v1/conversations/{conversation}/runs"
	runRoute          = runsRoute + "/{run}"
	runURL            = "/v1/conversations/c1/runs/r1"
	lastBackup        = "the body of GET /v1/admin/backup"
)

// routeRows run in order; later rows use what earlier ones created.
var routeRows = []routeRow{
	{route: "GET /", allowed: forAnybody, want: 200},
	{route: "GET /statuswire.js", allowed: forAnybody, want: 200},
	{route: "GET /healthz", allowed: forAnybody, want: 200},
	{route: "GET /readyz", allowed: forAnybody, want: 200},
	{route: "GET /metrics", allowed: forAnybody, want: 200},
	{route: "GET /demo.json", allowed: forAnybody, want: 200},
	{route: "GET /v1/openapi.json", allowed: forAnybody, want: 200},
	{route: "GET /ws", allowed: forAnybody, want: 101}, // the login follows the upgrade
	{route: "GET /socket/websocket", allowed: forUser, want: 101, url: "/socket/websocket?vsn=2.0.0"},
	{route: "GET /socket/longpoll", allowed: forAnybody, want: 404},

	{route: publishRoute, allowed: forService, want: 200, url: publishURL, body: sampleStatus},
	{route: publishRoute, allowed: forService, want: 200, url: publishURL, body: "[" + sampleStatus + "," + sampleStatus + "]"},
	{route: publishRoute, allowed: forService, want: 200, url: publishURL, body: sampleStatus + "\n" + sampleStatus + "\n", kind: "application/x-ndjson"},
	{route: publishRoute, allowed: forService, want: 400, url: publishURL, body: "[" + sampleStatus + ",{}]", invalid: true},
	{route: publishRoute, allowed: forService, want: 400, url: publishURL, body: sampleStatus + "\n{}\n", kind: "application/x-ndjson", invalid: true},
	{route: publishRoute, allowed: forService, want: 404, url: "/v1/conversations/missing/statuses", body: sampleStatus},
	{route: publishRoute, allowed: forService, want: 413, url: publishURL, body: `{"category":"tool","text":"` + strings.Repeat("a", 1<<16) + `"}`},
	{route: "POST /v1/statuses", allowed: forService, want: 200, body: `[{"conversation":"c1","status":` + sampleStatus + `},{"conversation":"missing","status":` + sampleStatus + `}]`},

	{route: "PUT " + conversationRoute, allowed: forBackEnd, want: 201, url: "/v1/conversations/own", body: `{"title":"Trip","owner":"bob","members":["carol"]}`},
	{route: "PUT " + conversationRoute + "/members/{user}", allowed: forBackEnd, want: 200, url: "/v1/conversations/own/members/dan"},
	{route: "DELETE " + conversationRoute + "/members/{user}", allowed: forBackEnd, want: 200, url: "/v1/conversations/own/members/dan"},
	{route: "POST " + conversationRoute + "/links", allowed: forBackEnd, want: 201, url: "/v1/conversations/own/links", body: `{"run":"build","expires_in":"1d"}`},
	{route: "DELETE " + conversationRoute + "/links/{link}", allowed: forBackEnd, want: 404, url: "/v1/conversations/own/links/unknown"},
	{route: "POST " + conversationRoute + "/revoke-link", allowed: forBackEnd, want: 404, url: "/v1/conversations/own/revoke-link", body: `{"link":"unknown"}`},
	{route: "DELETE " + conversationRoute + "/links", allowed: forBackEnd, want: 200, url: "/v1/conversations/own/links"},
	{route: "DELETE " + conversationRoute, allowed: forBackEnd, want: 200, url: "/v1/conversations/own"},
	{route: "GET " + conversationRoute, allowed: "user backend", want: 200, url: "/v1/conversations/c1"},
	{route: "GET " + conversationRoute, allowed: "user backend", want: 404, url: "/v1/conversations/missing"},
	{route: "GET /v1/conversations/{conversation}/events", allowed: forUser, want: 200, url: "/v1/conversations/c1/events?categories=tool,error&snapshot=true&min_priority=normal&conflate_ms=250"},
	{route: "GET /v1/conversations/{conversation}/events", allowed: forUser, want: 200, url: "/v1/conversations/c1/events?position=true&last_event_id=0"},
	{route: "GET /v1/conversations/{conversation}/history", allowed: forUser, want: 200, url: "/v1/conversations/c1/history?categories=tool&limit=2&since=2020-01-01T00:00:00Z&max_age_ms=600000&deltas=false"},
	{route: "GET /v1/conversations/{conversation}/history", allowed: forUser, want: 409, url: "/v1/conversations/c1/history?after=99999999"},
	{route: "GET /v1/latest", allowed: forUser, want: 200, url: "/v1/latest?follow=false&categories=tool"},

	{route: "PUT " + runRoute, allowed: forService, want: 200, url: runURL, body: `{"title":"Deploy","timeout":"1h","controllers":["alice"],"metadata":{"a":1}}`},
	{route: publishRoute, allowed: forService, want: 200, url: publishURL, body: `[{"category":"engine","text":" ","run":"r1","append":"a"},{"category":"progress","text":"half","run":"r1"}]`},
	{route: "POST " + runRoute + "/heartbeat", allowed: forService, want: 200, url: runURL + "/heartbeat"},
	{route: "PUT " + runRoute + "/questions/{question}", allowed: forService, want: 200, url: runURL + "/questions/q1", body: `{"text":"Go?","options":["yes"],"metadata":{"a":1}}`},
	{route: "POST " + runRoute + "/questions/{question}/answer", allowed: forBackEnd, want: 200, url: runURL + "/questions/q1/answer", body: `{"value":"yes","user":"alice"}`},
	{route: "POST " + runRoute + "/questions/{question}/answer", allowed: forUser, want: 200, url: runURL + "/questions/q1/answer", body: `{"value":"yes"}`},
	{route: "POST " + runRoute + "/questions/{question}/answer", allowed: forUser, want: 409, url: runURL + "/questions/q1/answer", body: `{"value":"no"}`},
	{route: "POST " + runRoute + "/cancel", allowed: forBackEnd, want: 200, url: runURL + "/cancel", body: `{"user":"alice"}`},
	{route: "POST " + runRoute + "/cancel", allowed: forUser, want: 200, url: runURL + "/cancel"},
	{route: "GET " + runRoute, allowed: forBoth, want: 200, url: runURL},
	{route: "POST " + runRoute + "/end", allowed: forService, want: 200, url: runURL + "/end", body: `{"state":"cancelled","error":"stopped","result":{"steps":[1]}}`},
	{route: "POST " + runRoute + "/end", allowed: forService, want: 409, url: runURL + "/end", body: `{"state":"completed"}`},
	{route: "GET " + runRoute, allowed: forBoth, want: 200, url: runURL + "?parts=false"},
	{route: "GET " + runRoute, allowed: forBoth, want: 404, url: runURL + "-missing"},
	{route: "GET " + runsRoute, allowed: forBoth, want: 200, url: "/v1/conversations/c1/runs?state=running,cancelled&limit=1"},
	{route: "PUT " + runRoute, allowed: forService, want: 200, url: runURL + "-job", body: `{"queued":true,"queue_timeout":"1h"}`},
	{route: "PUT " + runRoute, allowed: forService, want: 200, url: runURL + "-step", body: `{"parent":"r1-job","attempt":1}`},
	{route: "PUT " + runRoute + "/questions/{question}", allowed: forService, want: 200, url: runURL + "-step/questions/q1", body: `{"text":"Go?","approvers":["bob"],"needs_worker":true}`},
	{route: "GET " + runRoute, allowed: forBoth, want: 200, url: runURL + "-step"},
	{route: "DELETE " + runRoute + "/questions/{question}", allowed: forService, want: 200, url: runURL + "-step/questions/q1?attempt=1"},
	{route: "PATCH " + runRoute, allowed: forService, want: 200, url: runURL + "-step", body: `{"cancelable":false,"attempt":1}`},
	{route: "PATCH " + runRoute, allowed: forService, want: 409, url: runURL, body: `{"cancelable":false}`},
	{route: "POST " + runRoute + "/release", allowed: forService, want: 200, url: runURL + "-step/release", body: `{"attempt":1}`},
	{route: "GET " + runsRoute, allowed: forBoth, want: 200, url: "/v1/conversations/c1/runs?state=running&parent=r1-job"},
	{route: "GET " + runsRoute, allowed: forBoth, want: 200, url: "/v1/conversations/c1/runs?steps=false"},
	{route: "DELETE " + runRoute, allowed: forBackEnd, want: 200, url: runURL + "-step"},
	{route: "POST " + runRoute + "/end", allowed: forService, want: 409, url: runURL + "-step/end", body: `{"state":"completed"}`},

	{route: "GET /v1/admin/whoami", allowed: forAdmins, want: 200},
	{route: "POST " + adminC, allowed: forManagers, want: 201, body: `{"id":"of-WHO","owner":"bob","members":["carol"],"categories":["render"]}`},
	{route: "POST " + adminC, allowed: forManagers, want: 409, body: `{"id":"c1","owner":"bob"}`},
	{route: "PUT " + adminC + "/{id}", allowed: forManagers, want: 201, url: adminC + "/put-WHO", body: `{"owner":"bob"}`},
	{route: "PUT " + adminC + "/{id}", allowed: forManagers, want: 200, url: adminC + "/put-WHO", body: `{"owner":"bob","members":["carol"],"categories":["render"]}`},
	{route: "PUT " + adminC + "/{id}", allowed: forManagers, want: 400, url: adminC + "/put-WHO", body: `{}`, invalid: true},
	{route: "GET " + adminC, allowed: forAdmins, want: 200, url: adminC + "?owner=bob&limit=1"},
	{route: "GET " + adminC, allowed: forAdmins, want: 200, url: adminC + "?owner=nobody"},
	{route: "GET " + adminC + "/{id}", allowed: forAdmins, want: 200, url: adminC + "/c1"},
	{route: "GET " + adminC + "/{id}", allowed: forAdmins, want: 404, url: adminC + "/missing"},
	{route: "GET " + adminC + "/{id}/history", allowed: forViewers, want: 200, url: adminC + "/c1/history?categories=tool&limit=2"},
	{route: "GET " + adminC + "/{id}/history", allowed: forViewers, want: 200, url: adminC + "/c1/history?categories=error&last=1"},
	{route: "GET " + adminC + "/{id}/history", allowed: forViewers, want: 200, url: adminC + "/c1/history?order=newest&limit=1&q=A&min_priority=high&until=2100-01-01T00:00:00Z"},
	{route: "GET " + adminC + "/{id}/history", allowed: forViewers, want: 409, url: adminC + "/c1/history?after=99999999"},
	{route: "POST " + adminC + "/{id}/statuses", allowed: forOperator, want: 200, url: adminC + "/c1/statuses", body: sampleStatus},
	{route: "GET " + adminC + "/{id}/presence", allowed: forViewers, want: 200, url: adminC + "/c1/presence"},
	{route: "GET " + adminC + "/{id}/runs", allowed: forViewers, want: 200, url: adminC + "/c1/runs?limit=1"},
	{route: "GET " + adminC + "/{id}/runs/{run}", allowed: forViewers, want: 404, url: adminC + "/c1/runs/missing"},
	{route: "POST " + adminC + "/{id}/runs/{run}/end", allowed: forOperator, want: 409, url: adminC + "/c1/runs/r1/end", body: `{"state":"failed","reason":"stuck"}`},
	{route: "DELETE " + adminC + "/{id}/runs/{run}", allowed: forManagers, want: 404, url: adminC + "/c1/runs/missing"},
	{route: "GET /v1/admin/runs", allowed: forViewers, want: 200, url: "/v1/admin/runs?state=cancelled&limit=1"},
	{route: "GET /v1/admin/runs", allowed: forViewers, want: 200, url: "/v1/admin/runs?q=R1&ended_within=24h&nested=true&silent=false"},
	{route: "GET /v1/admin/runs/counts", allowed: forViewers, want: 200, url: "/v1/admin/runs/counts"},
	{route: "GET " + adminC + "/{id}/members", allowed: forAdmins, want: 200, url: adminC + "/c1/members"},
	{route: "POST " + adminC + "/{id}/members", allowed: forManagers, want: 200, url: adminC + "/of-WHO/members", body: `{"members":["dan","eve"]}`},
	{route: "PUT " + adminC + "/{id}/members/{user}", allowed: forManagers, want: 200, url: adminC + "/of-WHO/members/fay@example.com"},
	{route: "DELETE " + adminC + "/{id}/members/{user}", allowed: forManagers, want: 200, url: adminC + "/of-WHO/members/dan"},
	{route: "POST " + adminC + "/{id}/links", allowed: forManagers, want: 201, url: adminC + "/of-WHO/links", body: `{}`},
	{route: "DELETE " + adminC + "/{id}/links/{link}", allowed: forManagers, want: 404, url: adminC + "/of-WHO/links/unknown"},
	{route: "POST " + adminC + "/{id}/revoke-link", allowed: forManagers, want: 404, url: adminC + "/of-WHO/revoke-link", body: `{"link":"unknown"}`},
	{route: "DELETE " + adminC + "/{id}/links", allowed: forManagers, want: 200, url: adminC + "/of-WHO/links"},
	{route: "GET " + adminC + "/{id}/categories", allowed: forAdmins, want: 200, url: adminC + "/c1/categories"},
	{route: "POST " + adminC + "/{id}/categories", allowed: forManagers, want: 200, url: adminC + "/of-WHO/categories", body: `{"categories":["build"]}`},
	{route: "PUT " + adminC + "/{id}/categories/{category}", allowed: forManagers, want: 200, url: adminC + "/of-WHO/categories/deploy"},
	{route: "DELETE " + adminC + "/{id}/categories/{category}", allowed: forManagers, want: 200, url: adminC + "/of-WHO/categories/build"},
	{route: "DELETE " + adminC + "/{id}", allowed: forManagers, want: 200, url: adminC + "/of-WHO"},
	{route: "POST /v1/admin/imports", allowed: forManagers, want: 200, body: `[{"id":"imported-WHO","owner":"bob"}]`},
	{route: "POST /v1/admin/imports", allowed: forManagers, want: 200, body: "id,owner\ncsv-WHO,bob\nnot valid,bob\n", kind: "text/csv"},

	{route: "GET /v1/admin/sessions", allowed: forViewers, want: 200, url: "/v1/admin/sessions?user=alice"},
	{route: "GET /v1/admin/sessions", allowed: forViewers, want: 200, url: "/v1/admin/sessions?user=nobody"},
	{route: "GET /v1/admin/why", allowed: forViewers, want: 200, url: "/v1/admin/why?user=alice&subject=status.c1.tool&action=subscribe"},
	{route: "POST /v1/admin/why", allowed: forViewers, want: 200, body: `{"token":"not.a.token"}`},
	{route: "DELETE /v1/admin/users/{user}/sessions", allowed: forOperator, want: 200, url: "/v1/admin/users/alice/sessions?reason=maintenance"},
	{route: "GET /v1/admin/users", allowed: forViewers, want: 200},
	{route: "PUT /v1/admin/users/{user}/block", allowed: forOperator, want: 200, url: "/v1/admin/users/eve/block", body: `{"reason":"spam"}`},
	{route: "GET /v1/admin/users", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/users/{user}", allowed: forViewers, want: 200, url: "/v1/admin/users/eve"},
	{route: "DELETE /v1/admin/users/{user}/block", allowed: forOperator, want: 200, url: "/v1/admin/users/eve/block"},
	{route: "POST /v1/admin/revocations", allowed: forOperator, want: 200, body: `{"user":"eve"}`},
	{route: "POST /v1/admin/revocations", allowed: forOperator, want: 200, body: `{"jti":"t1"}`},
	{route: "GET /v1/admin/revocations", allowed: forViewers, want: 200, url: "/v1/admin/revocations?limit=1"},
	{route: "DELETE /v1/admin/revocations/users/{user}", allowed: forOperator, want: 200, url: "/v1/admin/revocations/users/eve"},
	{route: "DELETE /v1/admin/revocations/tokens/{jti}", allowed: forOperator, want: 200, url: "/v1/admin/revocations/tokens/t1"},
	{route: "POST /v1/admin/keys", allowed: forOperator, want: 201, body: `{"name":"ci","role":"service","categories":["tool"],"conversations":["build-"]}`},
	{route: "GET /v1/admin/keys", allowed: forViewers, want: 200},
	{route: "POST /v1/admin/keys/{name}/rotate", allowed: forOperator, want: 200, url: "/v1/admin/keys/ci/rotate"},
	{route: "DELETE /v1/admin/keys/{name}", allowed: forOperator, want: 200, url: "/v1/admin/keys/ci"},
	{route: "GET /v1/admin/traffic", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/failures", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/overview", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/diagnosis", allowed: forViewers, want: 200, url: "/v1/admin/diagnosis?user=alice&conversation=c1"},
	{route: "GET /v1/admin/audit/kinds", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/audit", allowed: forViewers, want: 200, url: "/v1/admin/audit?order=newest&actor=operator&limit=1"},
	{route: "GET /v1/admin/nodes", allowed: forViewers, want: 200},
	{route: "DELETE /v1/admin/nodes/{name}", allowed: forOperator, want: 400, url: "/v1/admin/nodes/n9"}, // not a cluster
	{route: "GET /v1/admin/audit", allowed: forViewers, want: 200},
	{route: "GET /v1/admin/audit", allowed: forViewers, want: 200, url: "/v1/admin/audit?stream=security&limit=50"},
	{route: "POST /v1/admin/rpc/{operation}", allowed: forAdmins, want: 200, url: "/v1/admin/rpc/conversation.list", body: `{}`},
	{route: "GET /v1/admin/backup", allowed: forOperator, want: 200},
	{route: "POST /v1/admin/restore", allowed: forOperator, want: 200, url: "/v1/admin/restore?replace=true", body: lastBackup, kind: "application/octet-stream"},
}

// routeCaller is a caller with an optional token.
type routeCaller struct {
	name, token string
	isKey       bool // the token belongs to a valid key
}

// routeCallers returns all callers. The operator is last, because its restore must be the final
// request.
func routeCallers(t *testing.T, s *statuswire, c contract) []routeCaller {
	t.Helper()
	token, err := os.ReadFile(filepath.Join(s.DataDir, "keys", "operator.token"))
	if err != nil {
		t.Fatal(err)
	}
	operator := routeCaller{"operator", strings.TrimSpace(string(token)), true}
	create := func(name string, role keyring.Role) string {
		row := routeRow{route: "POST /v1/admin/keys"}
		_, body := c.exchange(t, s, row.route, row.request(t, s, operator, fmt.Appendf(nil, `{"name":%q,"role":%q}`, name, role)))
		var reply struct{ Token string }
		if err := json.Unmarshal(body, &reply); err != nil || reply.Token == "" {
			t.Fatalf("create a key with the role %s: %s", role, body)
		}
		return reply.Token
	}
	callers := []routeCaller{{name: "nobody"}, {name: "user", token: s.run(t, "token", "--user", "alice")}, {name: "revoked", token: create("old", keyring.RoleOperator)}}
	s.run(t, "key", "revoke", "old")
	for _, role := range keyring.Roles() {
		if role != keyring.RoleOperator && role != keyring.RoleResponder { // a responder has no token
			callers = append(callers, routeCaller{string(role), create("a-"+string(role), role), true})
		}
	}
	backEnd := s.run(t, "key", "create", "backend", "--role", "service", "--bearer", "--act-for-users", "--manage-conversations")
	return append(callers, routeCaller{forBackEnd, backEnd, true}, operator)
}

// status returns the HTTP status that the caller must get.
func (row routeRow) status(caller routeCaller) int {
	switch {
	case row.allowed == forAnybody || slices.Contains(strings.Fields(row.allowed), caller.name):
		return row.want
	case caller.name == forBackEnd && row.allowed == forUser && strings.Contains(row.route, runsRoute): // it names no user
		return http.StatusBadRequest
	case caller.name == forUser && row.allowed == forBackEnd && strings.HasPrefix(row.route, "POST "+runsRoute): // a user may not name one
		return http.StatusBadRequest
	case row.want == http.StatusSwitchingProtocols: // Phoenix rejects a socket with 403
		return http.StatusForbidden
	case caller.isKey && (row.allowed != forUser || strings.Contains(row.route, runsRoute)):
		return http.StatusForbidden
	}
	return http.StatusUnauthorized
}

func (row routeRow) request(t *testing.T, s *statuswire, caller routeCaller, body []byte) *http.Request {
	t.Helper()
	method, path, _ := strings.Cut(row.route, " ")
	base := s.HTTP
	if strings.HasPrefix(path, "/v1/admin/") {
		base = s.Admin
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, base+strings.ReplaceAll(cmp.Or(row.url, path), "WHO", caller.name), bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if len(body) > 0 {
		req.Header.Set("Content-Type", cmp.Or(row.kind, "application/json"))
	}
	if caller.token != "" {
		req.Header.Set("Authorization", "Bearer "+caller.token)
	}
	if row.want == http.StatusSwitchingProtocols {
		req.Header.Set("Connection", "Upgrade")
		req.Header.Set("Upgrade", "websocket")
		req.Header.Set("Sec-WebSocket-Version", "13")
		req.Header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString(make([]byte, 16)))
		if row.allowed == forUser && caller.token != "" {
			req.Header.Set("Sec-WebSocket-Protocol", "phoenix, base64url.bearer.phx."+base64.RawStdEncoding.EncodeToString([]byte(caller.token)))
		}
	}
	return req
}

// exchange sends the request, validates the response, and returns its status and body. A
// live event stream is read up to its first status and stays open, as a session to list.
func (c contract) exchange(t *testing.T, s *statuswire, route string, req *http.Request) (int, []byte) {
	t.Helper()
	res, err := s.client().Do(req)
	if err != nil {
		t.Fatalf("%s: %v", route, err)
	}
	t.Cleanup(func() { res.Body.Close() })
	var body []byte
	switch {
	case res.StatusCode == http.StatusSwitchingProtocols:
		res.Body.Close()
	case res.StatusCode == http.StatusOK && strings.HasSuffix(route, "/events"):
		for lines := bufio.NewScanner(res.Body); !bytes.Contains(body, []byte(`"text"`)) && lines.Scan(); {
			body = fmt.Appendln(body, lines.Text())
		}
	default:
		if body, err = io.ReadAll(res.Body); err != nil {
			t.Fatalf("%s: %v", route, err)
		}
	}
	c.validateResponse(t, route, res, body)
	return res.StatusCode, body
}
