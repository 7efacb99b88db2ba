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

// probeTimeout limits the probe of one server.
const probeTimeout = time.Second

// maxInfoBytes limits the length of a server's INFO line.
const maxInfoBytes = 64 << 10

// Prober holds the identity that this node presents to other servers.
type Prober struct {
	ID      string // server_id; "" before the server has started
	Name    string // server_name
	Cluster string
	TLS     *tls.Config // nil if routes do not use TLS
}

// Result is the outcome of probing one server.
type Result struct {
	Host string // as in the route; includes the port if several routes share the host
	Self bool   // the route points to this node
	// DuplicateName is true if another server in the cluster has this node's name.
	DuplicateName bool
	// Problem explains why this node cannot form a route to the server, or is "" if none was
	// found.
	Problem string
}

// Probe probes all routes concurrently and returns the results in the same order, within about
// two seconds. The route URLs must include user and password.
func (p Prober) Probe(ctx context.Context, routes []*url.URL) []Result {
	results := make([]Result, len(routes))
	var wg sync.WaitGroup
	for i, r := range routes {
		wg.Go(func() { // exits within probeTimeout
			self, err := p.probeOne(ctx, r)
			results[i] = Result{Host: displayHost(routes, r), Self: self, DuplicateName: err == p.duplicateNameError(), Problem: describeError(err)}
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

// rejection is the reason why a reachable server cannot form a route with this one.
type rejection string

func (r rejection) Error() string { return string(r) }

// describeError returns a short description that tells an operator what to check.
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

func (p Prober) probeOne(ctx context.Context, route *url.URL) (self bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", route.Host)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // unblocks pending reads
	if p.TLS != nil {
		config := p.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName = route.Hostname()
		}
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return false, rejection("TLS handshake failed: " + err.Error())
		}
		conn = secure
	}
	return p.handshake(conn, route.User)
}

// serverInfo holds the identifying fields of a server's INFO.
type serverInfo struct {
	ID      string `json:"server_id"`
	Name    string `json:"server_name"`
	Cluster string `json:"cluster"`
}

// duplicateNameError returns the error for another server that has this node's name.
func (p Prober) duplicateNameError() error {
	return rejection(fmt.Sprintf("it is also named %q: each node needs a unique server_name", p.Name))
}

func (p Prober) handshake(conn net.Conn, user *url.Userinfo) (self bool, err error) {
	lines := bufio.NewReaderSize(io.LimitReader(conn, maxInfoBytes), maxInfoBytes)
	other, err := readInfo(lines)
	if err != nil {
		return false, err
	}
	switch {
	case other.ID == p.ID:
		return true, nil
	case other.Cluster != p.Cluster:
		return false, rejection(fmt.Sprintf("it belongs to cluster %q, not %q", other.Cluster, p.Cluster))
	case other.Name == p.Name:
		return false, p.duplicateNameError()
	}
	password, _ := user.Password()
	connect, err := json.Marshal(map[string]any{"user": user.Username(), "pass": password, "cluster": p.Cluster, "name": p.ID, "verbose": false})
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
