package runop

import "time"

const (
	// QuietInterval is for how long a library merges text by default. A busy server asks for up to BusyInterval.
	QuietInterval = 40 * time.Millisecond
	BusyInterval  = 120 * time.Millisecond
	// MergeSlot divides an interval. The writers of one slot send together, so their deltas form a batch.
	MergeSlot = 20 * time.Millisecond
)
