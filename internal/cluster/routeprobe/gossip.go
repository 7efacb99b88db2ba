package routeprobe

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nuid"
)

// gossipDisabled is the gossip_mode of a route that the server must not announce to others.
const gossipDisabled = 1

// routeInfo is the INFO that servers send each other, about themselves or a third one.
type routeInfo struct {
	serverInfo
	Headers      bool   `json:"headers"`
	Host         string `json:"host,omitempty"`
	Port         int    `json:"port,omitempty"`
	URL          string `json:"ip,omitempty"`
	AuthRequired bool   `json:"auth_required,omitempty"`
	PoolSize     int    `json:"route_pool_size,omitempty"`
	Account      string `json:"route_account,omitempty"`
	GossipMode   int    `json:"gossip_mode"`
}

// NameAt returns the name of the server that accepts routes at the address. It neither
// authenticates that server nor sends a password; nats-server does both when it creates the
// route.
func (p Prober) NameAt(ctx context.Context, address string) (name string, err error) {
	err = p.withConn(ctx, address, nil, func(_ net.Conn, _ *bufio.Reader, other serverInfo) error {
		name = other.Name
		return nil
	})
	return name, err
}

// Gossip makes the local server connect to the server at address. own holds the local route
// listener's address and password. nats-server has no API for this, so Gossip briefly joins it
// as a peer and announces the address. pinned lists the accounts with a dedicated route, and is
// empty only if routes are not pooled. The server drops duplicate connections.
func (p Prober) Gossip(ctx context.Context, own *url.URL, pinned []string, address string) error {
	script, err := p.gossipScript(own.User, pinned, address)
	if err != nil {
		return err
	}
	return p.withConn(ctx, own.Host, p.verifyOwn, func(conn net.Conn, lines *bufio.Reader, other serverInfo) error {
		if other.ID != p.ID {
			return fmt.Errorf("another server listens at %s", own.Host)
		}
		if _, err := conn.Write(script); err != nil {
			return err
		}
		for { // skips the server's subscriptions
			line, err := lines.ReadString('\n')
			switch {
			case err != nil, strings.HasPrefix(line, "PONG"):
				return err
			case strings.HasPrefix(line, "-ERR"):
				return rejection(strings.TrimSpace(line))
			}
		}
	})
}

func (p Prober) gossipScript(user *url.Userinfo, pinned []string, address string) ([]byte, error) {
	// A new server ID makes the server dial even a peer to which it already has some
	// connections.
	target := routeInfo{serverInfo: serverInfo{ID: nuid.Next()}, URL: "nats-route://" + address + "/", AuthRequired: true, GossipMode: gossipDisabled}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	target.Host = host
	if target.Port, err = strconv.Atoi(port); err != nil {
		return nil, err
	}
	self := routeInfo{serverInfo: serverInfo{ID: nuid.Next(), Name: GossipName, Cluster: p.Cluster}, Headers: true, GossipMode: gossipDisabled}
	if len(pinned) > 0 { // such a route does not count as a member of the cluster
		self.PoolSize = 1
		self.Account = pinned[len(pinned)-1]
	}
	var script []byte
	add := func(verb string, argument any) {
		data, _ := json.Marshal(argument) // cannot fail: only strings, numbers and booleans
		script = fmt.Appendf(script, "%s %s\r\n", verb, data)
	}
	password, _ := user.Password()
	add("CONNECT", map[string]any{"user": user.Username(), "pass": password, "cluster": p.Cluster, "name": self.ID, "verbose": false})
	add("INFO", self)
	for _, target.Account = range append([]string{""}, pinned...) {
		add("INFO", target)
	}
	return append(script, "PING\r\n"...), nil
}

// GossipName is the server name on the short-lived route that Gossip makes.
const GossipName = "statuswire/gossip"

// verifyOwn accepts only this node's own certificate, which need not name the local address.
func (p Prober) verifyOwn(s tls.ConnectionState) error {
	if !slices.ContainsFunc(p.TLS.Certificates, func(own tls.Certificate) bool { return bytes.Equal(own.Certificate[0], s.PeerCertificates[0].Raw) }) {
		return errors.New("the certificate is not this node's")
	}
	return nil
}

// withConn connects to a route listener, reads its INFO and calls f. verify replaces the
// standard certificate check.
func (p Prober) withConn(ctx context.Context, address string, verify func(tls.ConnectionState) error, f func(net.Conn, *bufio.Reader, serverInfo) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*probeTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := raw
	if p.TLS != nil {
		config := p.TLS.Clone()
		config.InsecureSkipVerify = true
		config.VerifyConnection = verify
		conn = tls.Client(raw, config)
	}
	lines := bufio.NewReaderSize(conn, maxInfoBytes)
	other, err := readInfo(lines)
	if err != nil {
		return err
	}
	return f(conn, lines, other)
}

// readInfo reads a server's first line, which must fit the reader's buffer.
func readInfo(lines *bufio.Reader) (other serverInfo, err error) {
	line, err := lines.ReadSlice('\n')
	if err != nil {
		return other, err
	}
	text, isInfo := bytes.CutPrefix(line, []byte("INFO "))
	if !isInfo || json.Unmarshal(text, &other) != nil {
		return other, rejection("not a NATS route port")
	}
	return other, nil
}
