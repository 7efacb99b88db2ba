package natsconf

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// What a block cluster gets where it does not say otherwise: a server that stands still
// is given up after two seconds. By default that takes a minute, in which it is sent a
// share of what there is to do (nats-server 2.15.2).
const (
	routePingInterval = time.Second
	routePingsOut     = 2
)

// routeUser is who the servers of a cluster are to each other.
const routeUser = "statuswire"

// Stores reports whether the server keeps streams. One of a cluster that does not, an
// edge, serves from what the others keep.
func (c *Config) IsDataNode() bool { return c.Server.JetStream }

// Replicas is on how many servers each stream is kept: on all that store, which are
// those that the routes name; 1 without a cluster.
func (c *Config) Replicas() int { return max(1, len(c.Server.Routes)) }

// fillCluster sets what the block cluster leaves open.
func setClusterDefaults(o *server.Options, vars *Variables) error {
	if o.Cluster.Port == 0 {
		return nil
	}
	if o.Cluster.PingInterval == 0 {
		o.Cluster.PingInterval = routePingInterval
	}
	if o.Cluster.MaxPingsOut == 0 {
		o.Cluster.MaxPingsOut = routePingsOut
	}
	if o.Cluster.Username == "" && o.Cluster.Password == "" {
		password, err := vars.routePassword()
		if err != nil {
			return err
		}
		o.Cluster.Username, o.Cluster.Password = routeUser, password
	}
	for _, r := range o.Routes {
		if r.User == nil {
			r.User = url.UserPassword(o.Cluster.Username, o.Cluster.Password)
		}
	}
	return nil
}

// routePassword is what the servers of one installation know and nobody else: it is
// made of the issuer's secret key, which each has in DIR/keys.
func (v *Variables) routePassword() (string, error) {
	seed, err := v.pairs["ISSUER_KEY"].Seed()
	if err != nil {
		return "", fmt.Errorf("cannot derive the cluster password: %w", err)
	}
	mac := hmac.New(sha256.New, seed)
	mac.Write([]byte("statuswire cluster route"))
	return hex.EncodeToString(mac.Sum(nil)), nil
}

func (c *checker) checkCluster() {
	o := c.server
	if o.Cluster.Port == 0 {
		if block, _ := lookUp(c.raw, "cluster"); block != nil {
			c.errorf(keyPath("cluster"), `the cluster block needs an address for the other nodes to connect to: add listen: "0.0.0.0:6222"`)
		} else if !o.JetStream {
			c.errorf(keyPath("jetstream"), "jetstream is not enabled: only a node of a cluster can run without it")
		}
		return
	}
	if o.Cluster.Name == "" {
		c.errorf(keyPath("cluster"), "the cluster needs a name that is the same on every node: add name: status")
	}
	c.checkRoutes()
	if ip := net.ParseIP(o.Cluster.Host); o.Cluster.TLSConfig == nil && o.Cluster.Host != "localhost" && !(ip != nil && ip.IsLoopback()) {
		c.opts.Logger.Warn("cluster traffic, including all statuses, is not encrypted; keep the port on a private network, or add this to the cluster block",
			"listen", net.JoinHostPort(o.Cluster.Host, strconv.Itoa(o.Cluster.Port)), "add", `tls { cert_file: "cert.pem", key_file: "key.pem", ca_file: "ca.pem" }`)
	}
}

// checkRoutes wants the servers that store, on each server the same. Their number is
// what a majority is counted by, so it is odd: of two servers, or four, no more may fail
// than of one, or three.
func (c *checker) checkRoutes() {
	routes := keyPath("cluster", "routes")
	switch n := len(c.server.Routes); n {
	case 3, 5:
	case 2, 4:
		c.errorf(routes, "%d routes: list three or five storage nodes, including this one, and use the same list on every node; %d nodes tolerate no more failures than %d", n, n, n-1)
	default:
		c.errorf(routes, `%d routes: list three or five storage nodes, and use the same list on every node: routes: ["nats://a:6222", "nats://b:6222", "nats://c:6222"]`, n)
	}
}
