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

// The tests in Node take their blocks of the same range: test/node/client/port.mjs.
const (
	firstPort = 10_100 // browsers refuse 10080 (the Fetch standard's bad ports)
	lastPort  = 32_000 // Linux picks from 32768 on, others from 49152
	blockSize = 100
)

// held is the block of this process, which all of its tests share.
var reserved struct {
	mu        sync.Mutex // guards what follows
	listeners []net.Listener
	next      int // port
	end       int
}

// Free returns host:port on the loopback interface, which no other call returns.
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

// holdLocked takes the next block that nobody has.
func reserveBlockLocked(t testing.TB) {
	t.Helper()
	const blocks = (lastPort - firstPort) / blockSize
	for _, i := range rand.Perm(blocks) {
		first := firstPort + i*blockSize
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first)); err == nil {
			reserved.listeners = append(reserved.listeners, l)
			reserved.next, reserved.end = first+1, first+blockSize
			return
		}
	}
	t.Fatal("every port is taken")
}
