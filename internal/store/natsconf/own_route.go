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

// lookupTimeout bounds what the names of all routes may take.
const lookupTimeout = 2 * time.Second

// CheckPlace is an error when the server stores, and is none of those that the routes
// name: the cluster would have one more than a majority is counted by. It asks for the
// addresses of the names, so it holds for this machine only. A name that nobody knows
// yet may be this server's.
func (c *Config) CheckOwnRoute(ctx context.Context) error {
	if !c.Clustered() || !c.IsDataNode() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	own := c.ownNames()
	var hosts []string
	for _, r := range c.Server.Routes {
		host, port := r.Hostname(), r.Port()
		label, _, _ := strings.Cut(host, ".")
		if slices.Contains(own, strings.ToLower(host)) || net.ParseIP(host) == nil && slices.Contains(own, strings.ToLower(label)) {
			return nil
		}
		addresses, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil || c.listensOn(port) && slices.ContainsFunc(addresses, isLocal) {
			return nil
		}
		hosts = append(hosts, r.Host)
	}
	return fmt.Errorf("this node, %q, is not among the routes %s: list every storage node, including this one; "+
		"if the others reach it at an address that is not local to it, add advertise: \"host:6222\" to the cluster block; "+
		"if it should store nothing, set jetstream: disabled",
		c.Server.ServerName, strings.Join(hosts, ", "))
}

// ownNames are those by which a route may mean this server.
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

// listensOn is also true for a port that is picked at the start.
func (c *Config) listensOn(port string) bool {
	return c.Server.Cluster.Port < 0 || port == strconv.Itoa(c.Server.Cluster.Port)
}

// isLocal is true for an address of this machine.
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
