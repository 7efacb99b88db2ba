package routeprobe_test

import (
	"crypto/tls"
	"net/url"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// This test fails if nats-server changes how it gossips routes.
func TestGossipMakesServerDialPeer(t *testing.T) {
	authority := certificatetest.New(t, t.TempDir())
	pair, err := tls.LoadX509KeyPair(authority.Write(t, t.TempDir(), "127.0.0.1"))
	testkit.Must(t, err)
	roots := authority.Client().RootCAs
	mutual := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert}
	system := []string{server.DEFAULT_SYSTEM_ACCOUNT}
	for name, tc := range map[string]struct {
		cluster     server.ClusterOpts
		pinned      []string
		connections int
	}{
		"defaults":    {server.ClusterOpts{}, system, 4},
		"TLS":         {server.ClusterOpts{TLSConfig: mutual}, system, 4},
		"compression": {server.ClusterOpts{Compression: server.CompressionOpts{Mode: server.CompressionS2Fast}}, system, 4},
		"no pool":     {server.ClusterOpts{PoolSize: -1}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := startWith(t, "a", tc.cluster), startWith(t, "b", tc.cluster)
			prober, address := routeprobe.Prober{ID: a.ID(), Cluster: "c", TLS: tc.cluster.TLSConfig}, b.ClusterAddr().String()
			if name, err := prober.NameAt(t.Context(), address); err != nil || name != "b" {
				t.Fatalf("got the name %q, %v", name, err)
			}
			own := &url.URL{Host: a.ClusterAddr().String(), User: url.UserPassword("u", "right")}
			for range 2 { // the second call must change nothing
				testkit.Must(t, prober.Gossip(t.Context(), own, tc.pinned, address))
				testkit.Eventually(t, "the route is complete", func() bool { return a.NumRoutes() == tc.connections && b.NumRoutes() == tc.connections })
			}
			own.Host = address
			if prober.Gossip(t.Context(), own, tc.pinned, address) == nil {
				t.Error("Gossip accepted another server as the local one")
			}
		})
	}
}
