//go:build unix

package httpconn_test

import (
	"net"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

func TestTCPDoesNotLookWhetherTheOtherSideIsThere(t *testing.T) {
	l, err := httpconn.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	far, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	near, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	raw, err := near.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	looks := -1
	if err := raw.Control(func(fd uintptr) {
		looks, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
	}); err != nil {
		t.Fatal(err)
	}
	if looks != 0 || err != nil {
		t.Errorf("SO_KEEPALIVE is %d, %v", looks, err)
	}
}
