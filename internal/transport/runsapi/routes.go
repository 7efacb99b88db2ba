// Package runsapi serves runs over HTTP. It translates each request into a status.RunRequest,
// the body of the equivalent NATS request, and joins the pages of the reply.
//
//	key's token ─▶ API ─────────────────────────────▶ run service
//	user's JWT  ─▶ gateway (login, grant, limits) ─▶ edge ─▶ run service
package runsapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// Route is a path and its operations.
type Route struct {
	Pattern    string // for an http.ServeMux
	operations []Operation
}

// Operation is one method of a Route.
type Operation struct {
	method, op      string
	services, users bool     // who may call it
	query           []string // its parameters
}

// Routes returns every route.
func Routes() []Route {
	return []Route{
		{"/v1/conversations/{conversation}/runs", []Operation{
			{method: http.MethodGet, op: "list", services: true, users: true, query: []string{"state", "limit", "cursor"}},
		}},
		{"/v1/conversations/{conversation}/runs/{run}", []Operation{
			{method: http.MethodGet, op: "get", services: true, users: true, query: []string{"parts", "wait", "rev", "cursor"}},
			{method: http.MethodPut, op: "start", services: true},
		}},
		{"/v1/conversations/{conversation}/runs/{run}/heartbeat", []Operation{{method: http.MethodPost, op: "heartbeat", services: true}}},
		{"/v1/conversations/{conversation}/runs/{run}/end", []Operation{{method: http.MethodPost, op: "end", services: true}}},
		{"/v1/conversations/{conversation}/runs/{run}/cancel", []Operation{{method: http.MethodPost, op: "cancel", users: true}}},
		{"/v1/conversations/{conversation}/runs/{run}/questions/{question}", []Operation{{method: http.MethodPut, op: "ask", services: true}}},
		{"/v1/conversations/{conversation}/runs/{run}/questions/{question}/answer", []Operation{{method: http.MethodPost, op: "answer", users: true}}},
	}
}

// UserOperation returns the operation that users may call. A route has at most one.
func (r Route) UserOperation() (Operation, bool) {
	return r.find(func(o Operation) bool { return o.users })
}

// Method returns the operation's HTTP method.
func (o Operation) Method() string { return o.method }

func (r Route) find(matches func(Operation) bool) (Operation, bool) {
	if i := slices.IndexFunc(r.operations, matches); i >= 0 {
		return r.operations[i], true
	}
	return Operation{}, false
}

// refuseMethod answers a request whose method the route does not have.
func (r Route) refuseMethod(w http.ResponseWriter, req *http.Request) {
	var methods []string
	for _, o := range r.operations {
		methods = append(methods, o.method)
	}
	w.Header().Set("Allow", strings.Join(methods, ", "))
	Refuse(w, req, withCode(http.StatusMethodNotAllowed, status.ErrBadRequest.Withf("method %s is not allowed: use %s", status.Quote(req.Method), strings.Join(methods, " or "))), 0)
}
