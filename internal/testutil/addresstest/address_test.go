package addresstest_test

import (
	"net"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
)

func TestNoAddressIsGivenTwice(t *testing.T) {
	given := map[string]bool{}
	for range 250 { // more than one block
		address := addresstest.Free(t)
		if given[address] {
			t.Fatalf("%s is given twice", address)
		}
		given[address] = true
	}
	for address := range given {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
	}
}
