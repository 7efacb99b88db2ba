package natsconf

import (
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/status"
)

// standaloneNodeName names a standalone server without server_name. nats-server would pick a
// new name at each start.
const standaloneNodeName = "statuswire"

// maxNodeBytes limits the length of a node's subject token.
const maxNodeBytes = 128

// nodeToken returns a server name as a subject token.
func nodeToken(serverName string) string {
	if serverName == "" {
		return standaloneNodeName
	}
	return status.SafeToken(serverName)
}

// serverName returns the value of server_name, before variables are resolved.
func serverName(root *conffile.Node) (string, error) {
	for key, name := range root.Block() {
		if !strings.EqualFold(key, "server_name") { // a key that is used as a variable keeps its case
			continue
		}
		if name.Data == conffile.Variable(hostVariable) {
			return hostName()
		}
		return name.Text(), nil
	}
	return "", nil
}

// Clustered reports whether there may be other nodes.
func (c *Config) Clustered() bool { return clustered(c.Server) }

func clustered(o *server.Options) bool { return o.Cluster.Port != 0 || o.Gateway.Name != "" }

// checkNode requires a cluster node to have a name that is stable across restarts.
func (c *checker) checkNode() {
	if clustered(c.server) && c.server.ServerName == "" {
		c.errorf(keyPath("cluster"), "a cluster node needs a unique name that stays the same for as long as it keeps its data: add server_name: a")
	}
	if n := len(nodeToken(c.server.ServerName)); n > maxNodeBytes {
		c.errorf(keyPath("server_name"), "server_name is too long: at most %d bytes, where each byte other than a letter, digit, _ or - counts as three", maxNodeBytes)
	}
}
