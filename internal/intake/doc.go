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
// A NATS message can wait in four places, each of which keeps the order within a conversation:
//
//	entrance ─▶ backlog ─▶ worker's queue ─▶ parked ─▶ forwarder
//
//	place           waits for                          limit                      file
//	entrance        the Service to start               package admission          entrance.go
//	backlog         the window, or the end of a pause  package admission          backlog.go
//	worker's queue  its worker                         Options.MaxPendingBytes    queue.go
//	parked          a directory lookup                 that, Options.QueueLength  parked.go
//
// Usually it skips all four. Package admission draws the states of intake, and the table that decides
// whether a message passes, waits, is rejected or is dropped. The last two places only hold messages
// that have passed, and reject those above their limit.
//
// This component is called "broadcaster" in the settings, in the NATS
// user and in error texts.
package intake
