// Package intake is the server's side of publishing. Package broadcaster is the Go client, and
// package ingest is the interface for the server's other transports.
//
// A Service receives what services publish to status.<c>.<cat>
// on its node (an account mapping rewrites that to submit.<node>.<c>.<cat>), validates
// it, fills in missing fields and forwards it to the stream:
//
//	submit.n1.c1.engine ─▶ validate, forwarder  ─▶ ingest.c1.engine ─▶ stream STATUS
//	       ▲                    │ refused                                │ stored
//	   publisher ◀──────────────┴──────────── the publisher's reply ◀────┘
//
// It forwards with the publisher's reply subject, so JetStream acknowledges directly to
// the publisher. The Service only tracks recent reply subjects, to notify publishers
// if the stream fails. Rejections use JetStream's error format, so the JetStream publish
// call of every SDK returns them as API errors.
//
// Statuses from the other transports enter through Local, and take the same two steps. The forwarder
// passes those of a run to Deps.Runs, which stores them.
//
// A status without a reply subject cannot be rejected with "try again". It waits for the Service to
// start (entrance.go), for the stream (outage.go) and for the directory (parked.go).
//
// The released name of this component is "broadcaster". It remains in the settings, in the NATS
// user and in error texts.
package intake
