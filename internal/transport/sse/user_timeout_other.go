//go:build !linux

package sse

import (
	"net"
	"time"
)

// setUserTimeout does nothing on this platform, so the kernel's default timeout applies.
func setUserTimeout(net.Conn, time.Duration) {}
