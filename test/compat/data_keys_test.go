//go:build compat

package compat

import (
	"fmt"
	"testing"
)

// bearerKeys maps key names to a fixture's bearer tokens.
type bearerKeys map[string]string

// populateBearerKeys creates a key of each role, rotates a named and a built-in one, and
// revokes one.
func populateBearerKeys(t *testing.T, n *node) bearerKeys {
	k := bearerKeys{"operator": n.builtInToken(t, "operator"), "service": n.builtInToken(t, "service")}
	issue := func(code int, route, body string) string {
		return fmt.Sprint(flattenJSON(t, n.call(t, code, k["operator"], route, body))[".token"])
	}
	for name, fields := range map[string]string{
		"worker":    `"role":"service","categories":["engine"],"conversations":["c1"]`,
		"dashboard": `"role":"viewer"`,
		"backend":   `"role":"manager"`,
		"oncall":    `"role":"operator"`,
		"leaked":    `"role":"service"`,
	} {
		k[name] = issue(201, "POST admin/v1/admin/keys", fmt.Sprintf(`{"name":%q,%s}`, name, fields))
	}
	for _, name := range []string{"worker", "service"} {
		k["old "+name] = k[name]
		k[name] = issue(200, "POST admin/v1/admin/keys/"+name+"/rotate", "")
	}
	n.call(t, 200, k["operator"], "DELETE admin/v1/admin/keys/leaked", "")
	return k
}

// check verifies that each token allows and denies the expected requests.
func (k bearerKeys) check(t *testing.T, n *node) {
	const publish, engine = "POST /v1/conversations/c1/statuses", `{"category":"engine","text":"with a bearer key"}`
	n.call(t, 200, k["service"], publish, engine)
	n.call(t, 200, k["worker"], publish, engine)
	n.call(t, 403, k["worker"], publish, `{"category":"tool","text":"another category"}`)
	n.call(t, 403, k["worker"], "POST "+jobsPath+"/statuses", engine)
	for _, name := range []string{"old service", "old worker", "leaked"} {
		n.call(t, 401, k[name], publish, engine)
	}
	for name, role := range map[string]string{"operator": "operator", "oncall": "operator", "dashboard": "viewer", "backend": "manager"} {
		if got := flattenJSON(t, n.call(t, 200, k[name], "GET admin/v1/admin/whoami", ""))[".role"]; got != role {
			t.Errorf("the key %s has the role %v, want %s", name, got, role)
		}
		n.call(t, 200, k[name], "GET admin/v1/admin/conversations/c1", "")
	}
	n.call(t, 403, k["dashboard"], "DELETE admin/v1/admin/conversations/c1", "")
	n.call(t, 403, k["backend"], "GET admin/v1/admin/keys", "")
}

// backEndKey creates a key that manages the conversations c… and acts for their users, as is
// possible since 0.4. It returns the bearer token.
func (n *node) backEndKey(t *testing.T) string {
	t.Helper()
	return n.cli(t, "key", "create", "application", "--role", "service", "--conversation", "c", "--manage-conversations", "--act-for-users", "--bearer")
}
