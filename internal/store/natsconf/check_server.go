package natsconf

import (
	"regexp"

	"github.com/nats-io/nats-server/v2/server"
)

// What our own parts need, with room for the first browsers and services: connections to
// the server, and subscriptions on each.
const (
	minConnections   = 64
	minSubscriptions = 64
)

// keyInText is how the server names its settings in what it says.
var settingNamePattern = regexp.MustCompile(`[a-z]+(?:_[a-z]+)+`)

// CheckServer has the server say what it refuses only when it is made, such as a
// max_payload above max_pending. The Config is used up by it: see Server.
func (c *Config) CheckServer() error {
	_, err := server.NewServer(c.Server)
	if err == nil {
		return nil
	}
	confErr := c.raw.Errorf("%v", err)
	for _, key := range settingNamePattern.FindAllString(confErr.Text, -1) {
		if n := c.raw.Get(key); n != nil && n.File != "" {
			confErr.File, confErr.Line = n.File, n.Line
			break
		}
	}
	return confErr
}

// checkCertificates refuses a block tls that names no certificate: the server starts with
// it, and then nobody can connect, our own commands included.
func (c *checker) checkCertificates() {
	if t := c.server.TLSConfig; t != nil && len(t.Certificates) == 0 && t.GetCertificate == nil {
		c.errorf(keyPath("tls"), "tls has no certificate, so no client could connect: add cert_file and key_file, or remove the block")
	}
	if t := c.server.Cluster.TLSConfig; t != nil && len(t.Certificates) == 0 && t.GetCertificate == nil {
		c.errorf(keyPath("cluster", "tls"), "tls has no certificate, so no other node could connect: add cert_file and key_file, or remove the block")
	}
}

// checkOwnNeeds refuses limits under which the server would start and our parts not work.
func (c *checker) checkInternalLimits() {
	if value, _ := lookUp(c.raw, "max_connections"); value != nil && c.server.MaxConn > 0 && c.server.MaxConn < minConnections {
		c.errorf(keyPath("max_connections"), "max_connections is %v, but it also applies to internal connections: use at least %d, or remove it", value, minConnections)
	}
	if n := maxSubscriptions(c.server, c.raw); n > 0 && n < minSubscriptions {
		path := keyPath("accounts", AccountStatus, "limits")
		if c.server.MaxSubs == n {
			path = keyPath("max_subscriptions")
		}
		c.errorf(path, "max_subscriptions is %d, but it also applies to internal connections: use at least %d, or 250000 for many clients", n, minSubscriptions)
	}
}
