package engine_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// observedEngine is an engine with one unrestricted connection in each account, which tests use
// to observe and inject messages.
type observedEngine struct {
	*engine.Engine
	observers map[string]*nats.Conn // by account
}

func startObserved(t *testing.T) observedEngine {
	t.Helper()
	opts := enginetest.Options(t)
	opts.Config = []byte("authorization { timeout: 3600 }\n") // only the callout's reply ends a login
	w := observedEngine{Engine: enginetest.Start(t, opts), observers: map[string]*nats.Conn{}}
	callout := enginetest.Connect(t, w.Engine, natsconf.ComponentCallout)
	sub, err := callout.Subscribe("$SYS.REQ.USER.AUTH", func(m *nats.Msg) { authorizeObserver(t, opts.Keys.Issuer, m) })
	if err != nil {
		t.Fatal(err)
	}
	if err := callout.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	for _, account := range w.ServerOptions().Accounts {
		nc, err := nats.Connect(w.ClientURL(), nats.UserInfo(account.Name, ""), nats.Timeout(testkit.WaitLimit))
		if err != nil {
			t.Fatalf("observer in %s: %v", account.Name, err)
		}
		t.Cleanup(nc.Close)
		w.observers[account.Name] = nc
	}
	if err := errors.Join(sub.Unsubscribe(), callout.FlushTimeout(testkit.WaitLimit)); err != nil { // before another test callout subscribes
		t.Fatal(err)
	}
	return w
}

// authorizeObserver acts as the auth callout. It grants unrestricted access to the account
// named by the login's user name, because nats.conf must not contain such users.
func authorizeObserver(t *testing.T, issuer nkeys.KeyPair, m *nats.Msg) {
	request, err := jwt.DecodeAuthorizationRequestClaims(string(m.Data))
	if err != nil {
		t.Error(err)
		return
	}
	user := jwt.NewUserClaims(request.UserNkey)
	user.Audience = request.ConnectOptions.Username
	response := jwt.NewAuthorizationResponseClaims(request.UserNkey)
	response.Audience = request.Server.ID
	if response.Jwt, err = user.Encode(issuer); err != nil {
		t.Error(err)
		return
	}
	text, err := response.Encode(issuer)
	if err != nil {
		t.Error(err)
		return
	}
	if err := m.Respond([]byte(text)); err != nil {
		t.Error(err)
	}
}

// connectAs connects over TCP as the user of a nats.conf variable. The channel receives
// permission violations.
func (w observedEngine) connectAs(t *testing.T, variable string) (*nats.Conn, chan error) {
	t.Helper()
	violations := make(chan error, 16)
	nc := enginetest.Dial(t, w.Engine, w.KeyOf(variable), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		violations <- err
	}))
	return nc, violations
}

// checkCalloutRequest triggers an auth request on the subject, and checks that the reply
// reaches the server: a denial ends the login long before the server's own timeout.
func (w observedEngine) checkCalloutRequest(t *testing.T, nc *nats.Conn, subject string) {
	t.Helper()
	requested := make(chan struct{}, 1)
	sub, err := nc.Subscribe(subject, func(m *nats.Msg) {
		requested <- struct{}{}
		m.Respond(nil) // an empty reply is a denial
	})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Unsubscribe()
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	// A plain socket, because nats.go gives up when the server pings during a slow login.
	conn, err := net.Dial("tcp", strings.TrimPrefix(w.ClientURL(), "nats://"))
	testkit.Must(t, err)
	defer conn.Close()
	testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.WaitLimit)))
	_, err = io.WriteString(conn, `CONNECT {"auth_token":"a browser's token"}`+"\r\n")
	testkit.Must(t, err)
	if got, err := io.ReadAll(conn); !strings.Contains(string(got), "-ERR 'Authorization Violation'") {
		t.Errorf("login with a token: %q, %v, want an authorization violation", got, err)
	}
	select {
	case <-requested:
	default:
		t.Error("the callout received no request")
	}
}

func pendingViolation(violations chan error) string {
	select {
	case err := <-violations:
		return fmt.Sprintf(" (%v)", err)
	default:
		return ""
	}
}

func TestConfigReloadRequestFails(t *testing.T) {
	t.Parallel()
	w := startObserved(t)
	// The table above denies RELOAD to every user. Even an unrestricted user in SYS gets an
	// error, because there is no file to reload.
	m, err := w.observers["SYS"].Request("$SYS.REQ.SERVER."+w.ServerID()+".RELOAD", nil, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(m.Data), "error") {
		t.Errorf("got RELOAD reply %s, want an error", m.Data)
	}
}

// A reply may consist of several messages, and reaches an operator's or service's inbox without
// allow_responses.
func TestMultiMessageRepliesReachRequester(t *testing.T) {
	t.Parallel()
	w := startObserved(t)
	for _, c := range []struct {
		part, listen string
		requester    *nats.Conn
		request      string
	}{
		{"EDGE_KEY", "edge.*.*", dialOperator(t, w.Engine), "edge.c1.history"},
		{"BROADCASTER_KEY", "submit.*.*.*", enginetest.Dial(t, w.Engine, w.KeyOf("SERVICE_KEY")), "status.c1.engine"},
	} {
		t.Run(c.part, func(t *testing.T) {
			nc, violations := w.connectAs(t, c.part)
			_, err := nc.Subscribe(c.listen, func(m *nats.Msg) {
				for i := range 3 {
					m.Respond(fmt.Append(nil, i))
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
			inbox := c.requester.NewInbox()
			sub := subscribe(t, c.requester, inbox)
			if err := c.requester.PublishRequest(c.request, inbox, nil); err != nil {
				t.Fatal(err)
			}
			for i := range 3 {
				if m := next(t, sub); string(m.Data) != fmt.Sprint(i) {
					t.Errorf("answer %d is %s%s", i, m.Data, pendingViolation(violations))
				}
			}
		})
	}
}

// Components may reply only to inbox subjects, never to a subject of the requester's choice.
// The exception is the callout, which gets requests only from the server.
func TestOnlyCalloutHasAllowResponses(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	for name, u := range e.Users() {
		if allowed := u.Permissions.Response != nil; allowed != (name == "CALLOUT_KEY") {
			t.Errorf("$%s: allow_responses is %v", name, u.Permissions.Response)
		}
	}
}
