// Package natssource asks a service of the team's, over NATS, who may see which
// conversation. What is said is that of internal/auth/directory/wire.
//
//	directory.check          asked; the service answers whether it is allowed, or there
//	directory.conversations  asked; the service may answer with those of a user
//	directory.changed        the service tells what has changed, and, with nothing in the
//	                         message, that it is there and tells
//
// Whether changes are heard only who tells of them can prove: they count as heard while
// the empty messages go on (Options.Silence), and when these begin, or may have been
// missed, everything is looked at again. Without them answers are believed briefly.
//
// nats.conf names the subjects where it says who may ask, answer and tell: whoever has
// others (Options.Subject) changes them there as well.
package natssource
