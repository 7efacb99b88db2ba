// Package httpapi is the HTTP layer that all of Statuswire's APIs share: routing, bearer tokens,
// queries, bodies, paging, replies and errors. Packages gateway, userapi, publishapi, runsapi and
// adminhttp provide the routes.
//
// A [Router] finds the [Handler] of a request. The handler authenticates, authorizes, operates and
// replies, in that order, and returns the first error. Every error is sent as
//
//	{"error":{"code":404,"err_code":20301,"description":"…","reason":"…"}}
//
// where code equals the HTTP status. A connection stays open after an error only if the request
// was authenticated and its body was read completely.
package httpapi
