package httpconn_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

func TestOnlyProxiesGetTheLongerIdleTimeout(t *testing.T) {
	const headerTimeout, idleTimeout, proxyTimeout = 5 * time.Second, time.Minute, time.Hour
	for name, tt := range map[string]struct {
		isProxy, usesTLS bool
		last             string // sent after two requests
		want             time.Duration
	}{
		"a client":                  {want: idleTimeout},
		"a proxy":                   {isProxy: true, want: proxyTimeout},
		"a proxy, over TLS":         {isProxy: true, usesTLS: true, want: proxyTimeout},
		"a proxy's partial request": {isProxy: true, last: "GET / HTTP/1.1\r\n", want: headerTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				authority := certificatetest.New(t, t.TempDir())
				pair, err := tls.LoadX509KeyPair(authority.Write(t, t.TempDir(), "127.0.0.1"))
				testkit.Must(t, err)
				var wrap func(net.Conn) net.Conn
				if tt.usesTLS {
					wrap = func(c net.Conn) net.Conn {
						return tlsconn.Server(c, &tls.Config{Certificates: []tls.Certificate{pair}})
					}
				}
				counter := httpconn.New(httpconn.Options{})
				httpconn.SetProxyIdleTimeout(counter, proxyTimeout, func(netip.Addr) bool { return tt.isProxy })
				pipes := httpconn.NewPipeListener()
				server := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout}
				stop := httpconn.Serve(counter.Listener(pipes, wrap), server, counter, func(err error) { t.Error(err) })
				defer stop(t.Context())

				conn, err := pipes.Dial(t.Context())
				testkit.Must(t, err)
				defer conn.Close()
				if tt.usesTLS {
					conn = tls.Client(conn, authority.Client())
				}
				responses := bufio.NewReader(conn)
				for range 2 {
					_, err = io.WriteString(conn, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
					testkit.Must(t, err)
					_, err = http.ReadResponse(responses, &http.Request{Method: http.MethodHead})
					testkit.Must(t, err)
				}
				if tt.last != "" {
					_, err = io.WriteString(conn, tt.last)
					testkit.Must(t, err)
				}
				start := time.Now()
				if _, err := responses.ReadByte(); !errors.Is(err, io.EOF) || time.Since(start) != tt.want {
					t.Errorf("got %v after %v, want the end of the connection after %v", err, time.Since(start), tt.want)
				}
			})
		})
	}
}
