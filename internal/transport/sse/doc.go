// Package sse streams statuses as server-sent events (WHATWG HTML, section 9.2), to clients such
// as curl and EventSource. It implements clientconn.Transport: a Stream is a session that serves one
// GET request and then closes its connection. Package userapi serves users' other requests.
//
//	Events, Latest  parse the request and return a Source
//	Serve ── log in ── open ── serve ── EncodeClose
//
// An error before the response starts is an HTTP status with a JSON body. A later error is
// the last event of the response.
package sse
