// Package streams makes streams and buckets, or brings what is there up to date. Whose
// settings hold depends on who has the streams:
//
//	one server   its own. A lower limit that would drop what is stored is refused,
//	             unless that is allowed.
//	a cluster    whoever of its servers has started last, maybe with an old file. So
//	             nothing is lowered there, neither limits nor replicas, unless that is
//	             allowed; and what cannot be raised now does not keep a server down.
//
// What the streams are called and look like is internal/store/engine's to say.
package streams
