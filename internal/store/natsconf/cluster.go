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

// Defaults for the cluster block, which drop a stalled server after two seconds. With the
// defaults of nats-server 2.15.2 that takes a minute, during which the server is still sent a
// share of the work.
const (
	routePingInterval = time.Second
	routePingsOut     = 2
)

// routeUser is the user name with which cluster nodes connect to each other.
const routeUser = "statuswire"

// IsDataNode reports whether the server stores streams. A cluster node that does not is an
// edge, and serves from the data nodes.
func (c *Config) IsDataNode() bool { return c.Server.JetStream }

// Replicas returns the number of replicas of each stream: one per data node, as listed in the
// routes, or 1 without a cluster.
func (c *Config) Replicas() int { return max(1, len(c.Server.Routes)) }

// setClusterDefaults fills in the settings that the cluster block omits.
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
		o.Cluster.Username = routeUser
		o.Cluster.Password = password
	}
	for _, r := range o.Routes {
		if r.User == nil {
			r.User = url.UserPassword(o.Cluster.Username, o.Cluster.Password)
		}
	}
	return nil
}

// routePassword derives the cluster's shared password from the issuer's private key, which
// every node has in DIR/keys.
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

// checkRoutes requires three or five routes, one per data node. An even number of nodes
// tolerates no more failures than one node fewer.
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
