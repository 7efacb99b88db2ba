package intake

import "math"

// waitLimits say how many bytes may wait in one place. All follow from Options.MaxPendingBytes.
type waitLimits struct {
	// retryable applies to a message with a reply subject, whose publisher is told to retry.
	retryable int
	// droppable applies to a message that would have to be dropped without a reply.
	droppable int
	// light is higher still, so that a flood leaves space in the backlog for light publishers.
	light int
	// nearlyFull is reached only by messages without a reply subject, which are then at risk.
	nearlyFull int
}

func newWaitLimits(maxPendingBytes int) waitLimits {
	limit := min(maxPendingBytes, math.MaxInt/4)
	return waitLimits{
		retryable:  limit,
		droppable:  2 * limit,
		light:      2*limit + 2*limit/7,
		nearlyFull: limit + limit/4,
	}
}
