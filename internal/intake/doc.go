// Package intake is the server's side of publishing. Package broadcaster is the Go client, and
// package ingest is the interface for the server's other transports.
//
// A Service receives what services publish to status.<c>.<cat>
// on its node (an account mapping rewrites that to submit.<node>.<c>.<cat>), validates
// it, fills in missing fields and forwards it to the stream:
//
//	submit.n1.c1.engine ─▶ validate, forwarder  ─▶ ingest.c1.engine ─▶ stream STATUS
//	       ▲                    │ refused                                │ stored
//	   publisher ◀──────────────┴───────────── commit ◀─ transit ◀───────┘
//
// The stream replies to transit, which therefore knows what is stored. A publisher with a reply subject
// gets JetStream's acknowledgement after Options.Commit, or an error if the stream fails. A plain status,
// which has no reply subject, is kept and repeated until it is stored. Rejections use JetStream's error
// format, so the JetStream publish call of every SDK returns them as API errors.
//
// Statuses from the other transports enter through Local, and take the same two steps. The forwarder
// passes those of a run to Deps.Runs, which stores them.
//
// A NATS message can wait in five places, each of which keeps the order within a conversation:
//
//	entrance ─▶ backlog ─▶ worker's queue ─▶ parked ─▶ forwarder ─▶ lane
//
//	place           waits for                          limit                      file
//	entrance        the Service to start               package admission          entrance.go
//	backlog         the window, or the end of a pause  package admission          backlog.go
//	worker's queue  its worker                         Options.MaxPendingBytes    queue.go
//	parked          a directory lookup                 that, Options.QueueLength  parked.go
//	lane            earlier plain statuses             maxTransitBytes            transit_lane.go
//
// Usually it skips all five. Package admission draws the states of intake, and the table that decides
// whether a message passes, waits, is rejected or is dropped. The last three places only hold messages
// that have passed.
//
// This component is called "broadcaster" in the settings, in the NATS
// user and in error texts.
package intake
