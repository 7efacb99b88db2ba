package bench

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// hostileWorkers limits the concurrent attempts of one kind, so a slow server lowers the rate.
	hostileWorkers = 32
	// hostileTimeout limits one attempt.
	hostileTimeout = 10 * time.Second
	// hostileDialRate is how many long-lived connections of one kind are opened per second.
	hostileDialRate = 200
	// pingingSockets is the number of sockets that send the pings.
	pingingSockets = 4
	// finalReadTimeout is how long a connection is still read after the load has ended.
	finalReadTimeout = time.Second
	// originBytes is the length of the disallowed origin's host name.
	originBytes = 2 << 10

	pingUser         = "pinger"
	joinUser         = "joiner"
	joinConversation = "joined"
	joinStatusBytes  = 48 << 10 // size of each status in joinConversation
)

// hostileSpec describes the hostile load. It is sent to the client process as JSON.
type hostileSpec struct {
	Host           string // address of the server's HTTP and WebSocket listener
	Pinger, Joiner string // valid tokens of pingUser and joinUser
	Forged         string // a token signed with another secret
	Hostile        Hostile
}

func (r *hostileRun) hostileSpec() (hostileSpec, error) {
	pinger, pingerErr := r.server.token(pingUser)
	joiner, joinerErr := r.server.token(joinUser)
	forged, err := signToken([]byte(rand.Text()+rand.Text()), visitorName(0))
	return hostileSpec{r.server.wsAddress(), pinger, joiner, forged, r.opts.Hostile}, errors.Join(pingerErr, joinerErr, err)
}

// hostileClients generate the hostile load. All their connections come from one IPv6 /64.
type hostileClients struct {
	hostileSpec
	running sync.WaitGroup

	mu       sync.Mutex     // guards attempts
	attempts map[string]int // see SiegeReport.Attempts
}

// attempt makes one hostile request or holds one connection, and returns the outcome.
type attempt func(context.Context) (outcome string)

// hostileAddress returns a dialer for a random address in the hostile /64.
func hostileAddress() proxyDialer {
	a := [16]byte{0x20, 0x01, 0x0d, 0xb8, 0x0b, 0xad}
	_, _ = rand.Read(a[8:])
	return proxyDialer(netip.AddrFrom16(a))
}

// start starts the load. The returned function stops it and returns the counts of the attempts.
func (spec hostileSpec) start(ctx context.Context) (stop func() map[string]int) {
	ctx, cancel := context.WithCancel(ctx)
	g := &hostileClients{hostileSpec: spec, attempts: map[string]int{}}
	load := spec.Hostile
	g.repeatAtRate(ctx, "junk token", load.JunkTokens, g.tryToken)
	g.repeatAtRate(ctx, "foreign origin", load.Origins, g.tryOrigin)
	g.keepOpen(ctx, "idle connection", load.Idle, g.holdIdle)
	g.keepOpen(ctx, "half a request", load.HalfRequests, g.holdIncomplete)
	if load.Pings > 0 {
		g.keepOpen(ctx, "pinging socket", pingingSockets, g.holdPinging)
	}
	g.keepOpen(ctx, "joining socket", load.Joiners, g.holdJoining)
	return func() map[string]int {
		cancel()
		g.running.Wait()
		return g.attempts
	}
}

func (c *hostileClients) count(kind, outcome string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts[kind+": "+outcome]++
}

// repeatAtRate makes rate attempts per second in the background, or fewer if the server does not
// keep up, until ctx is done.
func (c *hostileClients) repeatAtRate(ctx context.Context, kind string, rate int, try attempt) {
	if rate == 0 {
		return
	}
	c.running.Go(func() {
		var workers errgroup.Group
		workers.SetLimit(hostileWorkers)
		_ = loadtest.Schedule{Count: math.MaxInt, Rate: rate}.Run(ctx, func(int, time.Time) error { // fails only when ctx is done
			workers.Go(func() error {
				ctx, cancel := context.WithTimeout(ctx, hostileTimeout)
				defer cancel()
				c.count(kind, try(ctx))
				return nil
			})
			return nil
		})
		_ = workers.Wait()
	})
}

// keepOpen keeps n connections open in the background until ctx is done. It replaces those that
// the server closes, at hostileDialRate.
func (c *hostileClients) keepOpen(ctx context.Context, kind string, n int, hold attempt) {
	tick := time.NewTicker(time.Second / hostileDialRate)
	context.AfterFunc(ctx, tick.Stop)
	for range n {
		c.running.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-tick.C:
					c.count(kind, hold(ctx))
				case <-ctx.Done():
				}
			}
		})
	}
}

// tryToken logs in with the forged token.
func (c *hostileClients) tryToken(ctx context.Context) string {
	conn, outcome := c.login(ctx, c.Forged)
	if conn == nil {
		return outcome
	}
	defer conn.Close()
	text, err := io.ReadAll(io.LimitReader(conn, 64<<10))
	switch {
	case strings.Contains(string(text), "Authorization Violation"):
		return "refused"
	case err != nil && ctx.Err() == nil:
		return "broken"
	default:
		return "closed"
	}
}

// login opens a WebSocket and sends CONNECT and PING. On failure it returns nil and the outcome.
func (c *hostileClients) login(ctx context.Context, token string) (conn net.Conn, outcome string) {
	dialer := ws.Dialer{NetDial: func(_ context.Context, network, addr string) (net.Conn, error) {
		conn, err := hostileAddress().Dial(network, addr)
		if err != nil {
			return nil, err
		}
		return conn, conn.SetDeadline(time.Now().Add(hostileTimeout))
	}}
	conn, _, _, err := dialer.Dial(ctx, "ws://"+c.Host)
	if code, rejected := errors.AsType[ws.StatusError](err); rejected {
		return nil, fmt.Sprintf("HTTP %d", int(code))
	} else if err != nil {
		return nil, "not accepted"
	}
	if wsutil.WriteClientBinary(conn, append(connectLine(fmt.Sprintf(`"verbose":false,"auth_token":%q`, token)), "PING\r\n"...)) != nil {
		_ = conn.Close()
		return nil, "broken"
	}
	return conn, ""
}

// tryOrigin requests an upgrade from a disallowed origin with a long name.
func (c *hostileClients) tryOrigin(context.Context) string {
	conn, err := hostileAddress().Dial("tcp", c.Host)
	if err != nil {
		return "not accepted"
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(hostileTimeout))
	if _, err := io.WriteString(conn, upgradeRequest(c.Host, "/", "Origin: https://"+strings.Repeat("x", originBytes)+".example\r\n")); err != nil {
		return "closed"
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "closed"
	}
	_ = response.Body.Close()
	return fmt.Sprintf("HTTP %d", response.StatusCode)
}

// holdIdle sends one request and keeps the connection open.
func (c *hostileClients) holdIdle(ctx context.Context) string {
	return c.hold(ctx, "GET /healthz HTTP/1.1\r\nHost: "+c.Host+"\r\n\r\n")
}

// holdIncomplete sends an incomplete request and keeps the connection open.
func (c *hostileClients) holdIncomplete(ctx context.Context) string {
	return c.hold(ctx, "GET / HTTP/1.1\r\nHost: "+c.Host+"\r\nX-Half: ")
}

// hold sends text and keeps the connection open until the server closes it. When ctx is done it
// reads a little longer, so that a connection the server has already closed does not count as
// held.
func (c *hostileClients) hold(ctx context.Context, text string) string {
	conn, err := hostileAddress().Dial("tcp", c.Host)
	if err != nil {
		return "not accepted"
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now().Add(finalReadTimeout)) })()
	if _, err := io.WriteString(conn, text); err == nil {
		_, err = io.Copy(io.Discard, conn)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return "held to the end"
		}
	}
	return "closed by the server"
}

// holdPinging logs in with a valid token and sends WebSocket pings continuously.
func (c *hostileClients) holdPinging(ctx context.Context) string {
	conn, outcome := c.login(ctx, c.Pinger)
	if conn == nil {
		return outcome
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Time{})
	closed := make(chan struct{})
	go func() { // returns when the connection is closed
		defer close(closed)
		_, _ = io.Copy(io.Discard, conn)
	}()
	// Each write carries ten pings, because an attacker can batch them at no extra cost.
	burst := make([]byte, 0, 10*(ws.MaxControlFramePayloadSize+8))
	for range 10 {
		frame, err := ws.CompileFrame(ws.MaskFrame(ws.NewPingFrame(make([]byte, ws.MaxControlFramePayloadSize))))
		if err != nil {
			return "broken"
		}
		burst = append(burst, frame...)
	}
	tick := time.NewTicker(time.Second * pingingSockets * 10 / time.Duration(max(c.Hostile.Pings, 10)))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if _, err := conn.Write(burst); err != nil && ctx.Err() == nil {
				return "closed by the server"
			}
		case <-closed:
			if ctx.Err() == nil {
				return "closed by the server"
			}
			return "held to the end"
		}
	}
}

// holdJoining logs in with a valid token and sends join requests, one after the other.
func (c *hostileClients) holdJoining(ctx context.Context) string {
	nc, err := nats.Connect("ws://"+c.Host, nats.Token(c.Joiner), nats.SetCustomDialer(hostileAddress()), nats.NoReconnect(), nats.Timeout(hostileTimeout))
	if err != nil {
		return "not accepted"
	}
	defer nc.Close()
	for ctx.Err() == nil {
		requestCtx, cancel := context.WithTimeout(ctx, hostileTimeout)
		reply, err := nc.RequestWithContext(requestCtx, status.EdgeSubject(joinConversation, status.EdgeJoin), nil)
		cancel()
		switch {
		case nc.IsClosed():
			return "closed by the server"
		case err != nil:
			c.count("join", "no answer")
		case len(reply.Data) > joinStatusBytes:
			c.count("join", "answered")
		default:
			c.count("join", "refused")
			pause.For(ctx.Done(), 20*time.Millisecond) // limits the rate of rejected joins
		}
	}
	return "held to the end"
}
