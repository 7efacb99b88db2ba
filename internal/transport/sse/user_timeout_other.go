//go:build !linux

package sse

import (
	"net"
	"time"
)

// giveUpAfter leaves a dead connection to the kernel's own patience.
func setUserTimeout(net.Conn, time.Duration) {}
