// Package descriptors divides the process's file descriptor limit. If clients took the last
// descriptor, stream writes would fail, so clients get what remains after the reserves:
//
//	available ─┬─ Internal  listeners, streams and other files
//	           ├─ Services  NATS clients over TCP
//	           ├─ Spare     HTTP connections accepted only to report overload
//	           └─ Clients   HTTP connections: WebSockets, SSE streams, requests
package descriptors

// Budget is the number of descriptors allocated to each use.
type Budget struct {
	Available, Internal, Services, Spare, Clients int
}

const (
	// internalReserve covers the descriptors of a server with all its streams open (18), the
	// stream blocks being read or written (at most 16 in nats-server 2.15.2), and metrics
	// requests.
	internalReserve = 64

	minServices, maxServices = 32, 4096
	minSpare, maxSpare       = 8, 64

	// maxAvailable is the limit to assume if the system has no meaningful one.
	maxAvailable = 1 << 20
)

// Allocate divides the available descriptors. Clients is less than 1 if there are too few.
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

// Needed returns the minimum number of descriptors for the given number of clients.
func Needed(clients int) int {
	low := clients
	high := 2*clients + 2*maxAvailable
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
