package sse

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout makes the kernel close the connection if the peer acknowledges or accepts no
// data within timeout (RFC 5482). Otherwise a dead client that never sends goes unnoticed for
// 15 minutes.
func setUserTimeout(conn net.Conn, timeout time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if wrapper, isWrapped := conn.(interface{ TCPConn() (*net.TCPConn, bool) }); isWrapped {
		tcp, ok = wrapper.TCPConn()
	}
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	// If this fails, the kernel's default timeout applies.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
	})
}
