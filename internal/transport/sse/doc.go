// Package sse serves plain HTTP clients such as curl and EventSource: a conversation's
// statuses as server-sent events (WHATWG HTML, section 9.2), its history as JSON lines and
// its current state as JSON. It implements clientconn.Dialect: a Stream is a connection
// that serves one GET request and then closes.
//
//	Events, History, Join  parse the request (query.go)
//	Run ── log in ── open ── serve ── Last
//	          events.go: one upstream subscription, filtered here
//	          history.go: one edge request, one line per part of the reply
//	          join.go: one edge request, whose reply is passed through
//
// An error before the response starts is an HTTP status with a JSON body. A later error is
// the last item of the response.
package sse
