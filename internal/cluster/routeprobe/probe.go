package routeprobe

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// answerTimeout bounds one call.
const probeTimeout = time.Second

// maxInfoBytes bounds the first line that is read.
const maxInfoBytes = 64 << 10

// Caller is who asks.
type Prober struct {
	ID      string // server_id; "" before it has one
	Name    string // server_name
	Cluster string
	TLS     *tls.Config // nil: the routes have none
}

// Answer is what one server says.
type Result struct {
	Host string // as the route names it; with the port where others are on the same host
	Self bool   // it is who asks
	// Namesake: it is another server of the cluster, and has the name of who asks.
	DuplicateName bool
	// Trouble is why it is not in the cluster with who asks; "" when it may be.
	Problem string
}

// Call asks all at a time and returns their answers in the order of the routes, within
// some two seconds. The routes hold user and password.
func (c Prober) Probe(ctx context.Context, routes []*url.URL) []Result {
	results := make([]Result, len(routes))
	var wg sync.WaitGroup
	for i, r := range routes {
		wg.Go(func() { // ends with the answer or its time-out
			self, err := c.probeOne(ctx, r)
			results[i] = Result{Host: displayHost(routes, r), Self: self, DuplicateName: err == c.duplicateNameError(), Problem: describeError(err)}
		})
	}
	wg.Wait()
	return results
}

func displayHost(routes []*url.URL, r *url.URL) string {
	if slices.ContainsFunc(routes, func(o *url.URL) bool { return o != r && o.Hostname() == r.Hostname() }) {
		return r.Host
	}
	return r.Hostname()
}

// refusal is what a server that answers has against this one.
type rejection string

func (r rejection) Error() string { return string(r) }

// trouble is short, and tells an operator what to look at.
func describeError(err error) string {
	var rejected rejection
	var dns *net.DNSError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &rejected):
		return rejected.Error()
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &dns) && dns.IsNotFound:
		return "no such host"
	}
	return "no answer"
}

func (c Prober) probeOne(ctx context.Context, route *url.URL) (self bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", route.Host)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // whoever reads hears of it
	if c.TLS != nil {
		config := c.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName = route.Hostname()
		}
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return false, rejection("TLS handshake failed: " + err.Error())
		}
		conn = secure
	}
	return c.handshake(conn, route.User)
}

// info is what a server says of itself.
type serverInfo struct {
	ID      string `json:"server_id"`
	Name    string `json:"server_name"`
	Cluster string `json:"cluster"`
}

// namesake is what is wrong with another server of the caller's name.
func (c Prober) duplicateNameError() error {
	return rejection(fmt.Sprintf("it is also named %q: each node needs a unique server_name", c.Name))
}

func (c Prober) handshake(conn net.Conn, user *url.Userinfo) (self bool, err error) {
	lines := bufio.NewReaderSize(io.LimitReader(conn, maxInfoBytes), maxInfoBytes)
	other, err := readInfo(lines)
	if err != nil {
		return false, err
	}
	switch {
	case other.ID == c.ID:
		return true, nil
	case other.Cluster != c.Cluster:
		return false, rejection(fmt.Sprintf("it belongs to cluster %q, not %q", other.Cluster, c.Cluster))
	case other.Name == c.Name:
		return false, c.duplicateNameError()
	}
	password, _ := user.Password()
	connect, err := json.Marshal(map[string]any{"user": user.Username(), "pass": password, "cluster": c.Cluster, "name": c.ID, "verbose": false})
	if err != nil {
		return false, err
	}
	if _, err := fmt.Fprintf(conn, "CONNECT %s\r\nPING\r\n", connect); err != nil {
		return false, err
	}
	for {
		line, err := lines.ReadString('\n')
		switch {
		case err != nil:
			return false, err
		case strings.HasPrefix(line, "PONG"):
			return false, nil
		case strings.HasPrefix(line, "-ERR"):
			return false, rejection("it rejects this node's keys: copy its DIR/keys to this node")
		}
	}
}
