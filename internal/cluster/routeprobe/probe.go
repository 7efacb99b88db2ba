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
const answerTimeout = time.Second

// maxInfoBytes bounds the first line that is read.
const maxInfoBytes = 64 << 10

// Caller is who asks.
type Caller struct {
	ID      string // server_id; "" before it has one
	Name    string // server_name
	Cluster string
	TLS     *tls.Config // nil: the routes have none
}

// Answer is what one server says.
type Answer struct {
	Host string // as the route names it; with the port where others are on the same host
	Self bool   // it is who asks
	// Namesake: it is another server of the cluster, and has the name of who asks.
	Namesake bool
	// Trouble is why it is not in the cluster with who asks; "" when it may be.
	Trouble string
}

// Call asks all at a time and returns their answers in the order of the routes, within
// some two seconds. The routes hold user and password.
func (c Caller) Call(ctx context.Context, routes []*url.URL) []Answer {
	answers := make([]Answer, len(routes))
	var asking sync.WaitGroup
	for i, r := range routes {
		asking.Go(func() { // ends with the answer or its time-out
			self, err := c.ask(ctx, r)
			answers[i] = Answer{Host: hostIn(routes, r), Self: self, Namesake: err == c.namesake(), Trouble: trouble(err)}
		})
	}
	asking.Wait()
	return answers
}

func hostIn(routes []*url.URL, r *url.URL) string {
	if slices.ContainsFunc(routes, func(o *url.URL) bool { return o != r && o.Hostname() == r.Hostname() }) {
		return r.Host
	}
	return r.Hostname()
}

// refusal is what a server that answers has against this one.
type refusal string

func (r refusal) Error() string { return string(r) }

// trouble is short, and tells an operator what to look at.
func trouble(err error) string {
	var said refusal
	var dns *net.DNSError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &said):
		return said.Error()
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &dns) && dns.IsNotFound:
		return "no such host"
	}
	return "no answer"
}

func (c Caller) ask(ctx context.Context, route *url.URL) (self bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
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
			return false, refusal("TLS handshake failed: " + err.Error())
		}
		conn = secure
	}
	return c.introduce(conn, route.User)
}

// info is what a server says of itself.
type info struct {
	ID      string `json:"server_id"`
	Name    string `json:"server_name"`
	Cluster string `json:"cluster"`
}

// namesake is what is wrong with another server of the caller's name.
func (c Caller) namesake() error {
	return refusal(fmt.Sprintf("it is also named %q: each node needs a unique server_name", c.Name))
}

func (c Caller) introduce(conn net.Conn, as *url.Userinfo) (self bool, err error) {
	lines := bufio.NewReaderSize(io.LimitReader(conn, maxInfoBytes), maxInfoBytes)
	other, err := readInfo(lines)
	if err != nil {
		return false, err
	}
	switch {
	case other.ID == c.ID:
		return true, nil
	case other.Cluster != c.Cluster:
		return false, refusal(fmt.Sprintf("it belongs to cluster %q, not %q", other.Cluster, c.Cluster))
	case other.Name == c.Name:
		return false, c.namesake()
	}
	password, _ := as.Password()
	connect, err := json.Marshal(map[string]any{"user": as.Username(), "pass": password, "cluster": c.Cluster, "name": c.ID, "verbose": false})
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
			return false, refusal("it rejects this node's keys: copy its DIR/keys to this node")
		}
	}
}
