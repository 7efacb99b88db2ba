package adminhttp

import (
	"net/http"
	"strings"
)

// directGet is the subject prefix of JetStream's direct get API.
const directGet = "$JS.API.DIRECT.GET."

// Route is one method and path of the API.
type Route struct {
	Method string
	Path   string // the full path, with {wildcards}
	// Operation is the permission that the key needs: an operation of the admin service, or a
	// JetStream API subject. It is empty if that depends on the request, or if every
	// administrative role is allowed.
	Operation string
}

// Routes lists every route.
func Routes() []Route {
	var list []Route
	for _, rt := range routes() {
		list = append(list, rt.Route)
	}
	return list
}

type route struct {
	Route
	query  []string // the parameters that it accepts
	handle func(*call) error
}

// routes is the route table. Wildcards and query parameters have the names of the fields that
// they set in the request to the admin service, except where a handler renames them.
func routes() []route {
	const get, put, post, del = http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete
	on := func(method, path, operation string, handle func(*call) error) route {
		path, query, _ := strings.Cut(path, "?")
		return route{Route{method, Prefix + path, operation}, strings.Fields(query), handle}
	}
	return []route{
		on(get, "/whoami", "", whoami),
		on(get, "/overview", "node.overview", forward),
		on(get, "/traffic", "node.traffic", forward),
		on(get, "/failures?conversation key", "node.failures", forward),

		on(get, "/conversations?owner member q activity limit cursor", "conversation.list", listConversations),
		on(post, "/conversations", "conversation.create", withBody(http.StatusCreated)),
		on(get, "/conversations/{id}", "conversation.show", showConversation),
		on(put, "/conversations/{id}", "conversation.put", putConversation),
		on(del, "/conversations/{id}", "conversation.delete", forward),
		on(get, "/conversations/{id}/history?categories min_priority run q since until last order after epoch limit cursor", directGet+"STATUS", readHistory),
		on(post, "/conversations/{id}/statuses", "status.publish", publishStatus),
		on(get, "/conversations/{id}/presence?limit cursor", "session.presence", paged("members", afterField("user"))),
		on(get, "/conversations/{id}/runs?state parent steps nested oldest_first q silent ended_within limit cursor", "run.list", listRuns),
		on(get, "/conversations/{id}/runs/{run}?parts", "run.show", showRun),
		on(del, "/conversations/{id}/runs/{run}", "run.delete", forward),
		on(post, "/conversations/{id}/runs/{run}/end", "run.end", withBody(http.StatusOK)),
		on(get, "/conversations/{id}/members", "conversation.show", listMembers),
		on(post, "/conversations/{id}/members", "conversation.add", withBody(http.StatusOK)),
		on(put, "/conversations/{id}/members/{user}", "conversation.add", changeMember),
		on(del, "/conversations/{id}/members/{user}", "conversation.remove", changeMember),
		on(post, "/conversations/{id}/links", "conversation.share", withBody(http.StatusCreated)),
		on(del, "/conversations/{id}/links/{link}", "conversation.unshare", forward),
		on(post, "/conversations/{id}/revoke-link", "conversation.unshare", withBody(http.StatusOK)),
		on(del, "/conversations/{id}/links", "conversation.unshare-all", forward),
		on(get, "/conversations/{id}/categories", "conversation.show", listCategories),
		on(post, "/conversations/{id}/categories", "category.add", withBody(http.StatusOK)),
		on(put, "/conversations/{id}/categories/{category}", "category.add", forward),
		on(del, "/conversations/{id}/categories/{category}", "category.retire", forward),
		on(post, "/imports", "conversation.import", importFile),
		on(get, "/runs?state parent steps nested q silent ended_within limit cursor", "run.list", listRuns),
		on(get, "/runs/counts", "run.list", countRuns),

		on(get, "/sessions?user q conversation limit cursor", "session.list", paged("sessions", afterSessions)),
		on(get, "/users?limit cursor", "user.list", paged("revocations", afterEntry)),
		on(get, "/users/{user}", "user.show", forward),
		on(del, "/users/{user}/sessions?reason", "session.kick", forward),
		on(put, "/users/{user}/block", "user.block", withBody(http.StatusOK)),
		on(del, "/users/{user}/block", "user.unblock", forward),

		on(get, "/revocations?limit cursor", "token.list", paged("revocations", afterEntry)),
		on(post, "/revocations", "token.revoke", withBody(http.StatusOK)),
		on(del, "/revocations/users/{user}", "token.restore", forward),
		on(del, "/revocations/tokens/{jti}", "token.restore", forward),

		on(get, "/keys?limit cursor", "key.list", paged("keys", afterField("name"))),
		on(post, "/keys", "key.create", createKey),
		on(del, "/keys/{name}", "key.end", forward),
		on(post, "/keys/{name}/rotate", "key.rotate", forward),

		on(get, "/nodes", "node.list", forward),
		on(del, "/nodes/{name}", "node.remove", forward),
		on(get, "/why?user subject queue action", "why", forward),
		on(post, "/why", "why", withBody(http.StatusOK)),
		on(get, "/diagnosis?user conversation category claim claim_issued", "why", diagnose),
		on(get, "/audit?stream kind user conversation actor since until order after limit cursor", "", readAudit),
		on(get, "/audit/kinds", directGet+"AUDIT_ADMIN", listAuditKinds),
		on(get, "/backup", "backup.begin", takeBackup),
		on(post, "/restore?replace keep_runs_open bring_back allow_old", "backup.begin", restore),
		on(post, "/rpc/{operation}", "", rpc),
	}
}
