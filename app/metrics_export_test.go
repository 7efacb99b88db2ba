package app

import (
	"net"
	"syscall"
)

// OccupyDefaultAddresses makes the default metrics and admin addresses appear to be in use,
// without binding them. Call it before any App starts.
func OccupyDefaultAddresses() {
	listenOnDefault = func(string, string) (net.Listener, error) { return nil, syscall.EADDRINUSE }
}
