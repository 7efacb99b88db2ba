package addresstest_test

import (
	"net"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
)

func TestFreeReturnsUniqueAddresses(t *testing.T) {
	seen := map[string]bool{}
	for range 250 { // more than one block
		address := addresstest.Free(t)
		if seen[address] {
			t.Fatalf("%s was returned twice", address)
		}
		seen[address] = true
	}
	for address := range seen {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
	}
}
