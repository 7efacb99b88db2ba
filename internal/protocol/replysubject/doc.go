// Package replysubject builds and parses the reply subjects with which a node redirects the stream's
// acknowledgements to itself. Usually the stream replies directly to a NATS publisher.
//
// Each form begins with an Inbox of its own:
//
//	<inbox>.<call>.<index>                  a status of a burst, such as an HTTP request
//	<inbox>.<call>.<index>.item             a status of a batch
//	<inbox>.<call>.replies                  several replies to a batch
//	<inbox>.<kind>.<number>[.<publisher>]   a Detour, to observe the reply
//	<inbox>.<publisher>                     a publisher in another account
//	<inbox>.r<token> or <inbox>.u<token>    a status that the runs store outside any run
//
// The forms nest: a detour's publisher may be the status of a burst. Nodes of different releases
// read each other's subjects, so the forms cannot change.
package replysubject
