package httpconn

import (
	"context"
	"net"
)

// Listen opens the listener of an http.Server on the TCP address. TCP itself does not look
// whether the other side of its connections is still there, which would be four system
// calls for each that comes: the server ends those that are idle, and whoever takes one
// over pings.
func Listen(address string) (*net.TCPListener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	l, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}
