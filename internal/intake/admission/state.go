package admission

// State is the state of a node's intake.
type State int

const (
	// Open means that the stream can store, as far as intake knows.
	Open State = iota
	// Starting means that the node receives messages, but has no Service to process them yet.
	Starting
	// Outage means that the stream cannot store, for an unknown time.
	Outage
	// Recovering is an outage that ends within seconds, so requests can wait for it too.
	Recovering
	// CheckingDeletions means that the stream can store, but the backlog may hold statuses of
	// conversations that were deleted meanwhile.
	CheckingDeletions
)

// IsPaused reports whether the backlog must not be passed on.
func (s State) IsPaused() bool { return s == Outage || s == Recovering || s == CheckingDeletions }

// Event is something that intake has observed or done since its Service started.
type Event int

const (
	// StreamUp means that a plain message would be stored now.
	StreamUp Event = iota
	// StreamDown means that it would be lost.
	StreamDown
	// StreamRecovering is StreamDown for a few seconds at most.
	StreamRecovering
	// PlainHandedOver means that the Service takes a plain message that has waited while Starting.
	PlainHandedOver
	// DeletionsChecked means that the statuses of deleted conversations have left the backlog.
	DeletionsChecked
	// NoPlainWaits means that the backlog holds only requests, or nothing.
	NoPlainWaits
)

// After returns the state that follows an event.
func (s State) After(e Event) State {
	switch {
	case e == StreamDown:
		return Outage
	case e == StreamRecovering:
		return Recovering
	case e == StreamUp && s.IsPaused():
		return CheckingDeletions
	case e == PlainHandedOver && s == Open:
		return CheckingDeletions
	case e == DeletionsChecked && s == CheckingDeletions:
		return Open
	case e == NoPlainWaits:
		return Open
	default:
		return s
	}
}
