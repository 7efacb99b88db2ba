//go:build integration

package app_test

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// An SSE stream is opened through a proxy that sends a PROXY header. The stream must count
// toward the client's address, and HTTP request timeouts must not end it.
func TestSSEStreamOutlivesRequestTimeouts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const headTimeout = time.Second
	a := newApp(t, app.Options{DataDir: dir, Demo: true, ProxyProtocol: true, Gateway: gateway.Options{
		TrustedProxies: loopback, ConnectTimeout: headTimeout,
		Limits: limit.Options{ConnectionsPerAddress: limit.Rule{Value: 1}},
	}})
	start(t, a)
	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(t, err)
	token, err := identity.Issue(secret, demo.Owner, time.Hour, time.Now())
	testkit.Must(t, err)
	request := headerV2([4]byte{192, 0, 2, 7}) + fmt.Sprintf("GET /v1/conversations/%s/events?categories=error HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", demo.Conversation, token)
	conn := sendRaw(t, a, request)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testkit.Must(t, err)
	if resp.StatusCode != http.StatusOK {
		t.Fatal(resp.Status)
	}
	if got := readResponse(t, sendRaw(t, a, request)); !strings.HasPrefix(got, "429 ") || !strings.Contains(got, "this address has 1 connections") {
		t.Errorf("second stream: got %q", got)
	}
	time.Sleep(headTimeout + 5500*time.Millisecond) // more than the server's ReadTimeout

	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dir))
	testkit.Must(t, err)
	publisher, err := broadcaster.NewPublisher(connectAs(t, a.Endpoints().NATS, key), broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	_, err = publisher.Publish(t.Context(), demo.Conversation, status.Message{Category: "error", Text: "still here"})
	testkit.Must(t, err)
	testkit.Must(t, conn.SetReadDeadline(time.Now().Add(10*time.Second)))
	for in := bufio.NewReader(resp.Body); ; {
		text, err := in.ReadString('\n')
		testkit.Must(t, err)
		if strings.Contains(text, `"text":"still here"`) {
			return
		}
	}
}
