// Package wire defines the JSON messages that httpsource and natssource exchange with an
// external directory.
//
//	check access        {"conversation":"c1","user":"alice"}  {"allowed":true,"ttl":"30s"}
//	check existence     {"conversation":"c1"}                 {"allowed":true,"categories":["render"]}
//	list for a user     {"user":"alice","limit":100}          {"conversations":["c1","c2"]}
//	notify of a change  {"conversation":"c1"}, {"user":"alice"}, both, or {} for everything
//
// Parsing is strict: an unknown, duplicate or mistyped field invalidates the message, so that
// a mistake is noticed early and never grants access. Errors quote field names only.
package wire
