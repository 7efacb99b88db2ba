// Package replysubject builds and parses the reply subjects with which a node redirects the stream's
// acknowledgements to itself.
//
// Each form begins with an Inbox of its own:
//
//	<inbox>.<call>.<index>                  a status of a burst, such as an HTTP request
//	<inbox>.<call>.<index>.item             a status of a batch
//	<inbox>.<call>.replies                  several replies to a batch
//	<inbox>.marker.<number>[.<publisher>]   a Detour, to observe the reply
//	<inbox>.<token>                         a status that the intake sends to the stream
//	<inbox>.<token>.<fast batch>.$FI        a status of a Chain
//	<inbox>.<write>.plain<token>            a plain status that it passes to the runs, as one of a burst
//	<inbox>.r<token> or <inbox>.u<token>    a status that the runs store outside any run
//
// The forms nest: a detour's publisher may be the status of a burst. Nodes of different releases
// read each other's subjects, so the forms cannot change.
package replysubject
