//go:build unix

package httpconn_test

import (
	"net"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

func TestListenDisablesTCPKeepAlive(t *testing.T) {
	l, err := httpconn.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	clientConn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer clientConn.Close()
	serverConn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer serverConn.Close()
	raw, err := serverConn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	keepAlive := -1
	if err := raw.Control(func(fd uintptr) {
		keepAlive, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
	}); err != nil {
		t.Fatal(err)
	}
	if keepAlive != 0 || err != nil {
		t.Errorf("SO_KEEPALIVE is %d, %v", keepAlive, err)
	}
}
