// Package admission holds the rules for a NATS message that reaches package intake. State.After says
// how the state of intake changes, and Decide whether a message passes, waits, is rejected or is
// dropped. The package performs no I/O and reads no clock.
//
// A request is a message with a reply subject, so its publisher can be told to retry. A plain message
// has none, and is lost unless it waits. The backlog is paused only for plain messages.
//
// # States
//
// Intake is Starting until its Service starts, and Open from then on, except for a pause:
//
//	Starting ─▶ Open ─▶ Outage or Recovering ─▶ CheckingDeletions ─▶ Open
//
// A node that was starting or partitioned has not been told of deleted conversations, whose ids may
// have new owners by now. So no plain message leaves a pause before the deletions are checked.
//
//	event             in state            next state
//	StreamDown        any                 Outage
//	StreamRecovering  any                 Recovering
//	StreamUp          Outage, Recovering  CheckingDeletions
//	PlainHandedOver   Open                CheckingDeletions
//	DeletionsChecked  CheckingDeletions   Open
//	NoPlainWaits      any                 Open
//
// Otherwise the state stays. A stop is not among the states, because a node that stops still takes its
// plain messages through them. It affects requests only.
//
// # Decisions
//
// The first row that matches applies. "Paused" is any of the three states of a pause. A message is
// "behind" if others of its conversation are in the backlog; it never overtakes those.
//
//	    state     message  condition                               decision
//	 1  Starting  request  another node can take it                RejectStarting
//	 2  Starting  any      the entrance has space                  Wait
//	 3  Starting  request                                          RejectStarting
//	 4  Starting  plain                                            Drop
//	 5  any       any      workers have over Limits.Droppable      Drop
//	 6  any       request  the node stops                          RejectStopping
//	 7  any       request  after a stall                           RejectStalled
//	 8  any       plain    after a stall, the backlog has space    Wait
//	 9  any       plain    after a stall                           Drop
//	10  paused    request  not behind                              Pass
//	11  Outage    request                                          RejectPaused
//	12  paused    any      the backlog has space                   Wait
//	13  paused    request                                          RejectPaused
//	14  paused    plain                                            Drop
//	15  Open      any      nothing waits, the window is open       Pass
//	16  Open      any      not behind, and not a status            Pass
//	17  Open      any      not behind, light, window open for it   Pass
//	18  Open      any      the backlog has space                   Wait
//	19  Open      request                                          RejectOverloaded
//	20  Open      plain                                            Drop
//
// The entrance has space up to Limits.Droppable. The backlog has the same for a plain message, and
// Limits.Retryable for a request. In row 18, a light message of either kind has space up to Limits.Light.
// A status is light if its sender sends much less than others, and any other message always is.
package admission
