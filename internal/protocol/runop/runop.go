// Package runop declares the operations on runs. From this one table, package runs validates and
// retries a status.RunRequest, and packages runsapi and gateway derive their HTTP routes.
package runop

import (
	"net/http"
	"slices"
	"strings"
)

// The values of status.RunRequest.Op.
const (
	Start     = "start"
	Heartbeat = "heartbeat"
	Update    = "update"
	Release   = "release"
	End       = "end"
	Ask       = "ask"
	Withdraw  = "withdraw"
	Cancel    = "cancel"
	Answer    = "answer"
	Get       = "get"
	List      = "list"
)

// MaxServiceRequestBytes limits a service's request before its descriptive text is cut. It is the
// default max_payload of NATS. Other requests are limited to status.MaxMessageBytes.
const MaxServiceRequestBytes = 1 << 20

// MaxStartMetadataBytes limits the metadata of a start, as compact JSON.
const MaxStartMetadataBytes = 1 << 10

// MaxResultBytes limits the result of an end, as compact JSON.
const MaxResultBytes = 32 << 10

// MaxTypedResultBytes leaves room for a type beside each value of the largest result.
const MaxTypedResultBytes = 4 * MaxResultBytes

// Operation describes one kind of request.
type Operation struct {
	Name string
	// Role is the only role that may send it, "service" or "user". Empty allows every role.
	Role string
	// Effect decides when a request is authorized again, and whether it may be repeated.
	Effect Effect
	// Method and Path are its HTTP route. Each {wildcard} of the path is one of Fields.
	Method, Path string
	// Fields are those that the request may have besides "op". Over HTTP, the fields that are
	// not in the path are query parameters of a GET, and otherwise in the body. A DELETE takes both.
	Fields []string
}

// Effect is what an operation does to a run.
type Effect int

// The effects.
const (
	Reads      Effect = iota // changes nothing
	KeepsAlive               // only postpones the timeout
	Writes                   // may store an event
)

const (
	runsPath     = "/v1/conversations/{conversation}/runs"
	runPath      = runsPath + "/{run}"
	questionPath = runPath + "/questions/{question}"
)

// All lists every operation. Do not modify it.
var All = []Operation{
	{List, "", Reads, http.MethodGet, runsPath, []string{"state", "exclusive", "parent", "steps", "limit", "cursor"}},
	{Get, "", Reads, http.MethodGet, runPath, []string{"run", "parts", "wait", "rev", "cursor", "tail"}},
	{Start, "service", Writes, http.MethodPut, runPath, []string{"run", "title", "timeout", "cancelable", "controllers", "metadata", "attempt", "resume", "worker", "exclusive", "if_newest", "if_exists", "replace", "queued", "queue_timeout", "parent", "job"}},
	{Heartbeat, "service", KeepsAlive, http.MethodPost, runPath + "/heartbeat", []string{"run", "attempt"}},
	{Update, "service", Writes, http.MethodPatch, runPath, []string{"run", "cancelable", "attempt"}},
	{Release, "service", Writes, http.MethodPost, runPath + "/release", []string{"run", "attempt", "worker", "keep_timeout", "error", "internal_error", "retry_in", "resume", "with_parent", "sent_bytes"}},
	{End, "service", Writes, http.MethodPost, runPath + "/end", []string{"run", "state", "error", "internal_error", "result", "attempt", "typed_result", "sent_bytes"}},
	{Ask, "service", Writes, http.MethodPut, questionPath, []string{"run", "question", "text", "options", "timeout", "metadata", "attempt", "approvers", "needs_worker"}},
	{Withdraw, "service", Writes, http.MethodDelete, questionPath, []string{"run", "question", "attempt"}},
	{Cancel, "user", Writes, http.MethodPost, runPath + "/cancel", []string{"run", "user"}},
	{Answer, "user", Writes, http.MethodPost, questionPath + "/answer", []string{"run", "question", "value", "attempt", "asked_at", "user"}},
}

// Find returns the operation with the name.
func Find(name string) (Operation, bool) {
	for _, op := range All {
		if op.Name == name {
			return op, true
		}
	}
	return Operation{}, false
}

// Names returns the names of all operations, sorted.
func Names() []string {
	var names []string
	for _, op := range All {
		names = append(names, op.Name)
	}
	slices.Sort(names)
	return names
}

// Allows reports whether the role may send the operation.
func (op Operation) Allows(role string) bool { return op.Role == "" || op.Role == role }

// QueryParameters returns the fields that an HTTP request passes in its query.
func (op Operation) QueryParameters() []string {
	if op.Method != http.MethodGet && op.Method != http.MethodDelete {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(op.Fields), func(name string) bool { return strings.Contains(op.Path, "{"+name+"}") })
}
