package natsconf_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

const threeRoutes = `routes: ["nats://n1:6222", "nats://n2:6222", "nats://n3:6222"]`

// withCluster returns the built-in file with a cluster block.
func withCluster(block string) []byte {
	return append(statuswire.DefaultNATSConfig(), "\nserver_name: n1\ncluster { "+block+" }\n"...)
}

func parse(t *testing.T, text []byte) *natsconf.Config {
	t.Helper()
	opts, vars := defaults(t)
	opts.Text = text
	c, err := natsconf.Parse(opts, vars)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestClusterBlockDefaults(t *testing.T) {
	c := parse(t, withCluster("name: c, listen: 127.0.0.1:6222, "+threeRoutes))
	o := c.Server.Cluster
	if !c.Clustered() || !c.IsDataNode() || c.Replicas() != 3 || o.PingInterval != time.Second || o.MaxPingsOut != 2 {
		t.Errorf("replicas %d, %+v", c.Replicas(), o)
	}
	for _, r := range c.Server.Routes {
		if password, _ := r.User.Password(); r.User.Username() != o.Username || password != o.Password || len(password) < 32 {
			t.Errorf("route %s does not use the credentials of %q", r.Redacted(), o.Username)
		}
	}
	if other := parse(t, withCluster("name: c, listen: 127.0.0.1:6222, "+threeRoutes)); other.Server.Cluster.Password == o.Password {
		t.Error("another installation has the same password")
	}

	own := parse(t, withCluster("name: c, listen: 127.0.0.1:6222, ping_interval: 5s, ping_max: 7, authorization { user: u, password: p }, "+threeRoutes))
	if o := own.Server.Cluster; o.PingInterval != 5*time.Second || o.MaxPingsOut != 7 || o.Username != "u" || own.Server.Routes[0].User.String() != "u:p" {
		t.Errorf("explicit settings were overridden: %+v", o)
	}
	if standalone := parse(t, statuswire.DefaultNATSConfig()); standalone.Clustered() || standalone.Replicas() != 1 {
		t.Errorf("standalone: clustered %v, %d replicas", standalone.Clustered(), standalone.Replicas())
	}
}

func TestClusterNodeWithoutJetStreamIsEdge(t *testing.T) {
	block := "name: c, listen: 127.0.0.1:6222, " + threeRoutes
	for _, text := range [][]byte{
		append(withCluster(block), "jetstream: disabled\n"...),
		bytes.Replace(withCluster(block), []byte("sync_interval: 1s"), []byte("enabled: false"), 1),
	} {
		if c := parse(t, text); c.IsDataNode() || !c.Clustered() {
			t.Errorf("stores %v, clustered %v", c.IsDataNode(), c.Clustered())
		}
	}
}

func TestInvalidClusterBlockIsRejected(t *testing.T) {
	route := func(names ...string) string { return `routes: ["nats://` + strings.Join(names, `", "nats://`) + `"]` }
	for _, c := range []struct{ name, block, want string }{
		{"without a name", "listen: 127.0.0.1:6222, " + threeRoutes, "the cluster needs a name"},
		{"without routes", "name: c, listen: 127.0.0.1:6222", "list three or five storage nodes"},
		{"of two", "name: c, listen: 127.0.0.1:6222, " + route("a:1", "b:1"), "2 routes: list three or five storage nodes, including this one"},
		{"of four", "name: c, listen: 127.0.0.1:6222, " + route("a:1", "b:1", "c:1", "d:1"), "4 nodes tolerate no more failures than 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			opts, vars := defaults(t)
			opts.Text = withCluster(c.block)
			_, err := natsconf.Parse(opts, vars)
			var confErr *natsconf.Error
			if !errors.As(err, &confErr) || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("error %v, want %q", err, c.want)
			}
			if want := lineOf(t, string(opts.Text), "cluster { "); confErr.Line != want {
				t.Errorf("line %d, want %d: %v", confErr.Line, want, err)
			}
		})
	}
}

func TestUnencryptedClusterListenerLogsWarning(t *testing.T) {
	for listen, want := range map[string]bool{"127.0.0.1:6222": false, "localhost:6222": false, "0.0.0.0:6222": true, "10.0.0.1:6222": true} {
		var log bytes.Buffer
		opts, vars := defaults(t)
		opts.Text, opts.Logger = withCluster("name: c, listen: "+listen+", "+threeRoutes), slog.New(slog.NewTextHandler(&log, nil))
		if _, err := natsconf.Parse(opts, vars); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(log.String(), "is not encrypted"); got != want {
			t.Errorf("%s: warned %v: %s", listen, got, log.String())
		}
	}
}

func TestDataNodeMustAppearInRoutes(t *testing.T) {
	conf := func(name, more string, routes ...string) []byte {
		return append(statuswire.DefaultNATSConfig(), fmt.Sprintf("\nserver_name: %s\ncluster { name: c, listen: 127.0.0.1:6222, %s routes: [\"nats://%s\"] }\n",
			name, more, strings.Join(routes, `", "nats://`))...)
	}
	others := []string{"198.51.100.1:6222", "198.51.100.2:6222", "198.51.100.3:6222"} // documentation addresses (RFC 5737)
	for _, c := range []struct {
		name string
		text []byte
		want string
	}{
		{"by its name", conf("b", "", "a:6222", "b:6222", "c:6222"), ""},
		{"by the first label of a host name", conf("b", "", "198.51.100.1:6222", "b.nodes.example:6222", "198.51.100.3:6222"), ""},
		{"by its address", conf("b", "", "198.51.100.1:6222", "127.0.0.1:6222", "198.51.100.3:6222"), ""},
		{"by what it advertises", conf("b", "advertise: 198.51.100.2,", others...), ""},
		{"local address with another port", conf("b", "", "198.51.100.1:6222", "127.0.0.1:6223", "198.51.100.3:6222"), "not among the routes"},
		{"no matching route", conf("b", "", others...), `this node, "b", is not among the routes 198.51.100.1:6222, 198.51.100.2:6222, 198.51.100.3:6222`},
		{"edge needs no route", append(conf("b", "", others...), "jetstream: disabled\n"...), ""},
	} {
		err := parse(t, c.text).CheckOwnRoute(t.Context())
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
