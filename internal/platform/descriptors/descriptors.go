// Package descriptors divides the process's file descriptor limit. If clients took the last
// descriptor, stream writes would fail, so clients get what remains after the reserves:
//
//	available ─┬─ Own       listeners, streams and other files
//	           ├─ Services  NATS clients over TCP
//	           ├─ Spare     HTTP connections accepted only to report overload
//	           └─ Browsers  HTTP connections: WebSockets, SSE streams, requests
package descriptors

// Budget says who may have how many.
type Budget struct {
	Available, Internal, Services, Spare, Clients int
}

const (
	// own is what a server has open with all its streams (18), and as much again for
	// the blocks of a stream that are read and written at a time, of which
	// nats-server 2.15.2 has 16 at most, and for those who ask for metrics.
	internalReserve = 64

	minServices, maxServices = 32, 4096
	minSpare, maxSpare       = 8, 64

	// most is what there is to share where the system sets no limit that means
	// anything.
	maxAvailable = 1 << 20
)

// Share divides what is available. Browsers is below 1 when it does not reach for
// any.
func Allocate(available int) Budget {
	return allocate(min(available, maxAvailable))
}

func allocate(available int) Budget {
	b := Budget{
		Available: available,
		Internal:  internalReserve,
		Services:  clamp(available/8, minServices, maxServices),
		Spare:     clamp(available/16, minSpare, maxSpare),
	}
	b.Clients = available - b.Internal - b.Services - b.Spare
	return b
}

// Needed is how many must be available for so many browsers.
func Needed(clients int) int {
	low, high := clients, 2*clients+2*maxAvailable
	for low < high {
		if mid := (low + high) / 2; allocate(mid).Clients < clients {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

func clamp(n, lower, upper int) int { return max(lower, min(n, upper)) }
