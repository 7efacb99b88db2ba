package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func tryLogin(url string, login nats.Option) error {
	nc, err := nats.Connect(url, login, nats.Timeout(testkit.WaitLimit))
	if err == nil {
		nc.Close()
	}
	return err
}

func wantRetryableLogin(t *testing.T, url string, login nats.Option) {
	t.Helper()
	if err := tryLogin(url, login); err == nil || !strings.Contains(err.Error(), "Failed Account Registration") {
		t.Errorf("login at %s: got %v, want the error after which clients try again", url, err)
	}
}

func TestOnBootPrecedesListener(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Listen = addresstest.Free(t)
	var dialErr error
	opts.OnBoot = func() {
		var conn net.Conn
		if conn, dialErr = net.Dial("tcp", opts.Listen); dialErr == nil {
			conn.Close()
		}
	}
	enginetest.Start(t, opts)
	if dialErr == nil {
		t.Error("OnBoot was not called before the listener opened")
	}
}

func TestLoginWithoutCalloutIsNotRefused(t *testing.T) {
	t.Parallel()
	webSocket := addresstest.Free(t)
	opts := enginetest.Options(t)
	opts.NativeWebSocket = true
	opts.Config = fmt.Appendf(nil, "websocket { listen: %q, no_tls: true }", webSocket)
	e := enginetest.Start(t, opts)
	for name, url := range map[string]string{"NATS": e.ClientURL(), "WebSocket": "ws://" + webSocket} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantRetryableLogin(t, url, nats.Token("any"))
		})
	}
}

func TestStoppingServerAdmitsOnlyComponents(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	public, err := opts.Keys.Service.PublicKey()
	testkit.Must(t, err)
	if err := tryLogin(e.ClientURL(), nats.Nkey(public, opts.Keys.Operator.Sign)); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("a wrong signature on a running server: %v", err)
	}
	service := enginetest.Dial(t, e, opts.Keys.Service, nats.NoReconnect())

	e.DisconnectPublishers(t.Context(), func(context.Context) {})
	testkit.Eventually(t, "the service is disconnected", service.IsClosed)
	wantRetryableLogin(t, e.ClientURL(), nats.Nkey(public, opts.Keys.Service.Sign))
	enginetest.Connect(t, e, natsconf.ComponentStreams)
}

func TestStoppingServerDisconnectsNATSJSAfterHandshake(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Config = []byte(`accounts { STATUS { users: [{ user: js, password: secret, permissions: {
		publish: { allow: ["submit.*.*.*"] }, subscribe: { allow: ["_INBOX.>"] } } }] } }`)
	e := enginetest.Start(t, opts)
	e.DisconnectPublishers(t.Context(), func(context.Context) {})
	const handshake = `CONNECT {"lang":"nats.js","verbose":false,"user":"js","pass":"secret"}` + "\r\nPING\r\n"
	for _, later := range []string{"", "PUB status.c1.tool 0\r\n\r\nPING\r\n"} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(e.ClientURL(), "nats://"))
		testkit.Must(t, err)
		defer conn.Close()
		testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
		_, err = io.WriteString(conn, handshake+later)
		testkit.Must(t, err)
		received, err := io.ReadAll(conn)
		testkit.Must(t, err)
		if strings.Count(string(received), "PONG\r\n") != 1 {
			t.Errorf("after %q: got %q, want one PONG", later, received)
		}
	}
}

// A client without headers would take "no responders" for an empty acknowledgement.
func TestStoppingServerRejectsRequestsOnlyOfKnownSDKs(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Config = []byte(`accounts { STATUS { users: [{ user: plain, password: secret, permissions: {
		publish: { allow: ["submit.*.*.*"] }, subscribe: { allow: ["_INBOX.>"] } } }] } }`)
	e := enginetest.Start(t, opts)
	enginetest.Dial(t, e, opts.Keys.Service, nats.NoReconnect())
	conn, err := net.Dial("tcp", strings.TrimPrefix(e.ClientURL(), "nats://"))
	testkit.Must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, `CONNECT {"verbose":false,"user":"plain","pass":"secret"}`+"\r\n")
	testkit.Must(t, err)
	testkit.Eventually(t, "both have logged in", func() bool { return len(e.Services()) == 2 })

	e.DisconnectPublishers(t.Context(), func(context.Context) {
		testkit.Eventually(t, "only nats.go is connected", func() bool {
			services := e.Services()
			return len(services) == 1 && services[0].Lang == "go"
		})
	})
}
