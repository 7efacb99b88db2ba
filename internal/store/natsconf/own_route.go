package natsconf

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// lookupTimeout limits the DNS lookups for all routes together.
const lookupTimeout = 2 * time.Second

// CheckOwnRoute returns an error if this is a data node but no route points to it, because the
// cluster would then have more nodes than its majority is based on. It resolves host names, so
// the result applies only to this machine. A name that does not resolve yet is assumed to be
// this server's.
func (c *Config) CheckOwnRoute(ctx context.Context) error {
	if !c.Clustered() || !c.IsDataNode() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	own := c.ownNames()
	var hosts []string
	for _, r := range c.Server.Routes {
		host := r.Hostname()
		port := r.Port()
		label, _, _ := strings.Cut(host, ".")
		hasOwnLabel := net.ParseIP(host) == nil && slices.Contains(own, strings.ToLower(label))
		if slices.Contains(own, strings.ToLower(host)) || hasOwnLabel {
			return nil
		}
		addresses, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			return nil // the name may be this server's
		}
		if c.listensOn(port) && slices.ContainsFunc(addresses, isLocal) {
			return nil
		}
		hosts = append(hosts, r.Host)
	}
	return fmt.Errorf("this node, %q, is not among the routes %s: list every storage node, including this one; "+
		"if the others reach it at an address that is not local to it, add advertise: \"host:6222\" to the cluster block; "+
		"if it should store nothing, set jetstream: disabled",
		c.Server.ServerName, strings.Join(hosts, ", "))
}

// ownNames returns the host names by which a route may refer to this server.
func (c *Config) ownNames() []string {
	names := []string{strings.ToLower(c.Server.ServerName)}
	if host, err := os.Hostname(); err == nil {
		names = append(names, strings.ToLower(host))
	}
	if advertised := c.Server.Cluster.Advertise; advertised != "" {
		host, _, err := net.SplitHostPort(advertised)
		if err != nil {
			host = advertised // without a port
		}
		names = append(names, strings.ToLower(host))
	}
	return names
}

// listensOn reports whether port is the cluster port. Any port matches if that is chosen at
// startup.
func (c *Config) listensOn(port string) bool {
	return c.Server.Cluster.Port < 0 || port == strconv.Itoa(c.Server.Cluster.Port)
}

// isLocal reports whether the address belongs to this machine.
func isLocal(address string) bool {
	ip := net.ParseIP(address)
	if ip.IsLoopback() {
		return true
	}
	all, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(all, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}
