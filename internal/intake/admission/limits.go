package admission

import "math"

// Limits say how many bytes may wait in one place.
type Limits struct {
	// Retryable applies to a request, whose publisher is told to retry.
	Retryable int
	// Droppable applies to a message that would have to be dropped without a reply.
	Droppable int
	// Light is higher still, so that a flood leaves space in the backlog for light publishers.
	Light int
	// NearlyFull is reached only by plain messages, which are then at risk.
	NearlyFull int
}

// NewLimits returns the limits that follow from intake.Options.MaxPendingBytes.
func NewLimits(maxPendingBytes int) Limits {
	limit := min(maxPendingBytes, math.MaxInt/4)
	return Limits{
		Retryable:  limit,
		Droppable:  2 * limit,
		Light:      2*limit + 2*limit/7,
		NearlyFull: limit + limit/4,
	}
}
