package natsconf

import (
	"regexp"

	"github.com/nats-io/nats-server/v2/server"
)

// The lowest limits that leave enough connections, and subscriptions per connection, for the
// internal components and a few clients.
const (
	minConnections   = 64
	minSubscriptions = 64
)

// settingNamePattern matches setting names in nats-server's error messages.
var settingNamePattern = regexp.MustCompile(`[a-z]+(?:_[a-z]+)+`)

// CheckServer returns the errors that nats-server reports only when a server is created, such
// as a max_payload above max_pending. The Config cannot be used afterwards; see Config.Server.
func (c *Config) CheckServer() error {
	_, err := server.NewServer(c.Server)
	if err == nil {
		return nil
	}
	confErr := c.raw.Errorf("%v", err)
	for _, key := range settingNamePattern.FindAllString(confErr.Text, -1) {
		if n := c.raw.Get(key); n != nil && n.File != "" {
			confErr.File = n.File
			confErr.Line = n.Line
			break
		}
	}
	return confErr
}

// checkCertificates rejects a tls block without a certificate. The server would start, but no
// client could connect, including the CLI.
func (c *checker) checkCertificates() {
	if t := c.server.TLSConfig; t != nil && len(t.Certificates) == 0 && t.GetCertificate == nil {
		c.errorf(keyPath("tls"), "tls has no certificate, so no client could connect: add cert_file and key_file, or remove the block")
	}
	if t := c.server.Cluster.TLSConfig; t != nil && len(t.Certificates) == 0 && t.GetCertificate == nil {
		c.errorf(keyPath("cluster", "tls"), "tls has no certificate, so no other node could connect: add cert_file and key_file, or remove the block")
	}
}

// checkInternalLimits rejects limits that are too low for the internal components.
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
