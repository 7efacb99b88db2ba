package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	// trustLoopback makes the server treat the load generator as a proxy, so that connections can
	// claim different client addresses.
	trustLoopback = "trusted_proxies: [\"127.0.0.1\"]\n"
	// manyAddresses is large enough that no address reaches its limit of failed logins.
	manyAddresses = 30_000
	// failedLoginLimit is the number of failed logins after which an address is rate-limited.
	failedLoginLimit = 20
	// maxLoginFrame limits the size of a server frame during a login.
	maxLoginFrame = 64 << 10

	closeUnauthorized ws.StatusCode = 1008
	closeRateLimited  ws.StatusCode = 1013
)

type loginKind struct {
	name      string
	forged    bool
	addresses int           // number of client addresses that the logins rotate through
	closeCode ws.StatusCode // expected from the server
}

func loginKinds() []loginKind {
	return []loginKind{
		{"valid token, cached grant", false, manyAddresses, ws.StatusNormalClosure},
		{"forged token", true, manyAddresses, closeUnauthorized},
		{"forged token, rate-limited address", true, 1, closeRateLimited},
	}
}

// RunJunk compares the server's CPU time for logins with valid and with forged tokens.
func RunJunk(ctx context.Context, opts JunkOptions) (report JunkReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	s := e.newStatuswire(Statuswire, opts.Statuswire, 1)
	if err := s.start(trustLoopback + limitsBlock(raisedLimits())); err != nil {
		return report, err
	}
	c := loginClient{host: s.wsAddress()}
	if c.token, err = s.token("alice"); err != nil {
		return report, err
	}
	for _, kind := range loginKinds() {
		report.Kinds = append(report.Kinds, JunkRow{Kind: kind.name})
		if err := c.warmUp(ctx, kind); err != nil {
			return report, fmt.Errorf("%s: %w", kind.name, err)
		}
	}
	for round := range opts.Rounds {
		for i, kind := range loginKinds() {
			used, err := s.child.measure(func() error { return c.repeatLogin(ctx, kind, opts.Logins, opts.AtOnce) })
			if err != nil {
				return report, fmt.Errorf("%s, round %d: %w", kind.name, round+1, err)
			}
			m := JunkTurn{used.cpu / time.Duration(opts.Logins), float64(opts.Logins) / used.wall.Seconds(), used.others + used.stolen}
			e.logf("round %d, %s: %v each, %.0f per second, others %.0f %%", round+1, kind.name, m.PerLogin, m.Rate, 100*m.Others)
			report.Kinds[i].Rounds = append(report.Kinds[i].Rounds, m)
		}
	}
	return report, nil
}

type loginClient struct {
	host, token string
	forgeries   atomic.Uint32
	logins      atomic.Uint64 // selects the next client address
}

// warmUp logs in once, which caches the grant of a valid token. For the rate-limited kind, it
// uses up the failed logins of the address instead.
func (c *loginClient) warmUp(ctx context.Context, kind loginKind) error {
	if kind.closeCode != closeRateLimited {
		return c.login(kind)
	}
	kind.closeCode = closeUnauthorized
	return c.repeatLogin(ctx, kind, failedLoginLimit, 1)
}

func (c *loginClient) repeatLogin(ctx context.Context, kind loginKind, n, concurrency int) error {
	return loadtest.ForEach(ctx, n, concurrency, func(context.Context, int) error { return c.login(kind) })
}

// login opens a socket, logs in, and checks the outcome.
func (c *loginClient) login(kind loginKind) error {
	conn, err := net.DialTimeout("tcp", c.host, requestTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	address := c.logins.Add(1) % uint64(kind.addresses)
	if _, err := io.WriteString(conn, upgradeRequest(c.host, "/", fmt.Sprintf("X-Forwarded-For: 198.18.%d.%d\r\n", address>>8, address&255))); err != nil {
		return err
	}
	in := bufio.NewReader(conn)
	response, err := http.ReadResponse(in, nil)
	if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("the upgrade was rejected: %v %w", response, err)
	}
	token := c.token
	if kind.forged { // keeps the last characters, because not every character can end a signature
		end := len(token) - 4
		token = fmt.Sprintf("%s%08x%s", token[:end-8], c.forgeries.Add(1), token[end:])
	}
	connect := fmt.Appendf(nil, "CONNECT {\"auth_token\":%q,\"protocol\":1}\r\nPING\r\n", token)
	if err := ws.WriteFrame(conn, ws.MaskFrame(ws.NewBinaryFrame(connect))); err != nil {
		return err
	}
	return readLoginResult(conn, in, kind)
}

// readLoginResult reads up to the server's close frame and checks its code. After a successful
// login, the client starts the closing handshake.
func readLoginResult(conn net.Conn, in *bufio.Reader, kind loginKind) error {
	for {
		header, err := ws.ReadHeader(in)
		if err = cmp.Or(err, require(header.Length <= maxLoginFrame, "unexpected frame of %d bytes during login", header.Length)); err != nil {
			return err
		}
		payload := make([]byte, header.Length)
		if _, err := io.ReadFull(in, payload); err != nil {
			return err
		}
		switch {
		case header.OpCode == ws.OpClose:
			code, reason := ws.ParseCloseFrameData(payload)
			return require(code == kind.closeCode, "closed with %d %s", code, reason)
		case bytes.Contains(payload, []byte("PONG\r\n")):
			if kind.forged {
				return errors.New("a forged token was accepted")
			}
			if err := ws.WriteFrame(conn, ws.MaskFrame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))); err != nil {
				return err
			}
		}
	}
}
