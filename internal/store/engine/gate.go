package engine

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Log formats of nats-server 2.15.3.
const (
	// configFileLine comes when in-process connections work, and no listener is open yet.
	configFileLine = "Using configuration file: %s %s"
	// retriedLoginLine is caused by retryLogin.
	retriedLoginLine = ` - Problem registering with account ""`
	// inProcessPrefix starts the lines about an in-process client.
	inProcessPrefix = "pipe - "
)

// These lines name a NATS or WebSocket client by its id.
var (
	// failedLoginLine comes before the client is sent "Authorization Violation".
	failedLoginLine = regexp.MustCompile(`^\S+ - [cw]id:(\d+) - authentication error`)
	// traceLine comes before an operation is processed or sent.
	traceLine = regexp.MustCompile(`^\S+ - [cw]id:(\d+) - (?:.* - )?(?:<<-|->>) %s$`)
)

// These match the language and the CONNECT of nats.js on any of its transports.
var (
	javaScriptLanguage = regexp.MustCompile(`nats\.(js|ws|deno)`)
	javaScriptClient   = regexp.MustCompile(`"lang":"` + javaScriptLanguage.String() + `"`)
)

// rejectedLanguage matches the SDKs that get "no responders" from a stopping node. That reply is a
// header, so a client without headers would take it for an empty acknowledgement. nats.js has them, but
// would publish its next status into the closing connection, and get two errors instead of one.
var rejectedLanguage = regexp.MustCompile(`^(go|python3|java|rust|C|\.NET)$`)

const (
	// acceptTime is how long the server gets to list a client that it has accepted.
	acceptTime = 5 * time.Millisecond
	// reconnectTime lets nats.js, which reconnects at once, meet onTrace. A server that is shutting
	// down would break off its handshake.
	reconnectTime = 250 * time.Millisecond
	// maxLogDelay limits how long one client holds up the server's logger.
	maxLogDelay = time.Second
	// responderTag marks the connection of a directory service.
	responderTag = "role:responder"
)

// gate controls what the clients of one server's listeners meet while the node cannot serve them.
// nats-server has no hooks for that, so the gate acts while the server waits for its logger (ADR 0052).
type gate struct {
	srv         *server.Server
	authTimeout time.Duration
	debug       bool
	// prepare runs once, before the listeners open.
	prepare func()
}

// newGate takes a server that has not started yet, with its options.
func newGate(srv *server.Server, options *server.Options, prepare func()) *gate {
	options.ConfigFile = "nats.conf" // after NewServer, its only effect is configFileLine
	return &gate{
		srv:         srv,
		authTimeout: time.Duration(options.AuthTimeout * float64(time.Second)),
		debug:       options.Debug,
		prepare:     sync.OnceFunc(prepare),
	}
}

func (g *gate) onNotice(format string) {
	if format == configFileLine {
		g.prepare()
	}
}

// onTrace turns away a client that has connected after close. The client never completes its handshake,
// and so keeps the statuses that it has buffered.
//
// nats.js 3.4 would notice that only after 20 s, and buffers nothing. It is disconnected after its
// handshake instead, or at its first other operation.
func (g *gate) onTrace(format string, args []any) {
	id, ok := remoteClientOf(traceLine, format)
	if !ok {
		return
	}
	disconnect := func() { _ = g.srv.DisconnectClientByID(id) } // fails if the client is gone
	isSent := strings.HasSuffix(format, "->> %s")
	switch operation := fmt.Sprint(args...); {
	case isSent && operation == "[PONG]":
		go disconnect() // waits for the client's lock, which is held until the PONG is queued
	case isSent, operation == "[PING]":
	case !strings.HasPrefix(operation, "[CONNECT "):
		outsideLogger(disconnect)
	case !javaScriptClient.MatchString(operation):
		outsideLogger(func() { retryLogin(g.srv, id) })
	}
}

// onError turns away a client whose login nobody has decided.
func (g *gate) onError(text string) {
	id, ok := remoteClientOf(failedLoginLine, text)
	if !ok {
		return
	}
	outsideLogger(func() {
		if g.calloutTimedOut(id) {
			retryLogin(g.srv, id)
		}
	})
}

// remoteClientOf returns the client that a line is about, unless it is in this process.
func remoteClientOf(pattern *regexp.Regexp, line string) (id uint64, ok bool) {
	match := pattern.FindStringSubmatch(line)
	if match == nil || strings.HasPrefix(line, inProcessPrefix) {
		return 0, false
	}
	id, err := strconv.ParseUint(match[1], 10, 64)
	return id, err == nil
}

// outsideLogger waits for a function that makes the server log. On the logger's goroutine, that could
// deadlock with SetLoggerV2.
func outsideLogger(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	pause.For(done, maxLogDelay)
}

// retryLogin ends a login with "Failed Account Registration", the server's error for an invalid account.
// NATS clients stop reconnecting after "Authorization Violation", but not after this. The login must not
// be able to succeed meanwhile: nats.go closes on an unknown error once connected.
func retryLogin(srv *server.Server, clientID uint64) {
	if client := srv.GetClient(clientID); client != nil {
		client.RegisterUser(&server.User{Account: &server.Account{}})
		_ = srv.DisconnectClientByID(clientID) // fails if the client is gone
	}
}

// calloutTimedOut relies on a client's last activity being its CONNECT. The global account has only
// the clients that are logging in, which keeps the report cheap.
func (g *gate) calloutTimedOut(clientID uint64) bool {
	report, err := g.srv.Connz(&server.ConnzOptions{CID: clientID, Account: server.DEFAULT_GLOBAL_ACCOUNT})
	if err != nil || len(report.Conns) != 1 {
		return false
	}
	return time.Since(report.Conns[0].LastActivity) >= g.authTimeout
}

// close disconnects the publishers, and admits no more clients from the listeners.
//
// Only the clients of rejectedLanguage get the replies of rejectRequests. The others are gone by then.
func (g *gate) close(log server.Logger, rejectRequests func()) {
	g.srv.SetLoggerV2(log, g.debug, true, false) // only new connections are traced
	time.Sleep(acceptTime)
	rejected, others := g.publishers()
	g.disconnect(others)
	rejectRequests()
	g.disconnect(rejected)
	if len(rejected)+len(others) > 0 {
		time.Sleep(reconnectTime)
	}
}

func (g *gate) disconnect(clientIDs []uint64) {
	for _, id := range clientIDs {
		_ = g.srv.DisconnectClientByID(id) // fails if the client is gone
	}
}

// publishers returns the ids of the listeners' clients. It omits directory services, which the last
// statuses may still need.
func (g *gate) publishers() (rejected, others []uint64) {
	for _, c := range remoteClients(g.srv) {
		if rejectedLanguage.MatchString(c.Lang) {
			rejected = append(rejected, c.Cid)
		} else {
			others = append(others, c.Cid)
		}
	}
	return rejected, others
}
