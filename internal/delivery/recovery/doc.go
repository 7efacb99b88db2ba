// Package recovery is the rule by which nothing is lost and nothing comes twice: values
// in, values out. It has no clock, and knows nobody who receives.
//
//	status ──▶ Positions.See ──┬─▶ Deliver  it is the next one
//	                           ├─▶ Drop     it came before
//	                           └─▶ Mend     a Gap is to be filled first, by a Repair
//
// Positions say how far each literal subject of a topic is; a Place says how far
// somebody who receives is, and is what they come back with. stream.go is what the rule
// is told of the stream, and by whom.
package recovery
