package httpconn

import (
	"context"
	"net"
)

// Listen opens a TCP listener for an http.Server. TCP keep-alive is disabled, because it costs
// four system calls per connection and is not needed: the server closes idle connections, and
// hijacked ones are pinged.
func Listen(address string) (*net.TCPListener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	l, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}
