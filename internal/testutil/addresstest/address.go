// Package addresstest reserves listen addresses for tests, which stay free while a server
// restarts.
//
// A port chosen by the kernel (port 0) can be reassigned as soon as it is closed, so these
// ports come from outside the ephemeral range. Each process claims a block by listening on its
// first port until it exits.
package addresstest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
)

// The Node.js and Python tests reserve blocks from the same range; see test/node/client/port.mjs
// and python/tests/server.py.
const (
	firstPort = 10_100 // browsers refuse 10080 (the Fetch standard's bad ports)
	lastPort  = 32_000 // ephemeral ports start at 32768 on Linux, 49152 elsewhere
	blockSize = 100
)

// reserved is this process's block of ports, shared by all of its tests.
var reserved struct {
	mu        sync.Mutex // guards the fields below
	listeners []net.Listener
	next      int // next port to try
	end       int
}

// Free returns an unused loopback host:port. No two calls return the same address.
func Free(t testing.TB) string {
	t.Helper()
	reserved.mu.Lock()
	defer reserved.mu.Unlock()
	for {
		if reserved.next == reserved.end {
			reserveBlockLocked(t)
		}
		address := fmt.Sprintf("127.0.0.1:%d", reserved.next)
		reserved.next++
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			return address
		}
	}
}

// reserveBlockLocked reserves a random block that no other process holds.
func reserveBlockLocked(t testing.TB) {
	t.Helper()
	const blocks = (lastPort - firstPort) / blockSize
	for _, i := range rand.Perm(blocks) {
		first := firstPort + i*blockSize
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first)); err == nil {
			reserved.listeners = append(reserved.listeners, l)
			reserved.next = first + 1
			reserved.end = first + blockSize
			return
		}
	}
	t.Fatal("every port is taken")
}
