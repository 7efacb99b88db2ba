package descriptors_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/descriptors"
)

func TestAllocateDividesAvailableDescriptors(t *testing.T) {
	for available, want := range map[int]descriptors.Budget{
		100:     {Available: 100, Internal: 64, Services: 32, Spare: 8, Clients: -4},
		128:     {Available: 128, Internal: 64, Services: 32, Spare: 8, Clients: 24},
		1024:    {Available: 1024, Internal: 64, Services: 128, Spare: 64, Clients: 768},
		20_000:  {Available: 20_000, Internal: 64, Services: 2500, Spare: 64, Clients: 17_372},
		1 << 40: {Available: 1 << 20, Internal: 64, Services: 4096, Spare: 64, Clients: 1<<20 - 4224},
	} {
		got := descriptors.Allocate(available)
		if got != want {
			t.Errorf("of %d: %+v, want %+v", available, got, want)
		}
		if sum := got.Internal + got.Services + got.Spare + got.Clients; sum != got.Available {
			t.Errorf("of %d: the shares add up to %d", available, sum)
		}
	}
}

func TestNeededReturnsMinimum(t *testing.T) {
	for _, clients := range []int{1, 24, 768, 17_372, 100_000, 900_000} {
		n := descriptors.Needed(clients)
		if got := descriptors.Allocate(n).Clients; got < clients {
			t.Errorf("for %d clients: Needed = %d, which allows only %d", clients, n, got)
		}
		if got := descriptors.Allocate(n - 1).Clients; got >= clients {
			t.Errorf("for %d clients: %d is enough, but Needed = %d", clients, n-1, n)
		}
	}
}
