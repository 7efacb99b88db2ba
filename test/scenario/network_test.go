//go:build scenario

package scenario

import (
	"fmt"
	"net"
	"os/exec"
	"strings"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The test's namespace has two bridges and no other route. Each node has a namespace of its own,
// with an address on each bridge.
const (
	clientNetwork = "192.0.2."
	routeNetwork  = "198.51.100."
)

func (w *world) createBridges() {
	interfaces, err := net.Interfaces()
	testkit.Must(w.t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			w.t.Fatalf("the interface %s is up, so this is not a new network namespace: unset %s", i.Name, logsVariable)
		}
	}
	w.shell(`
		mount -t tmpfs tmpfs /run
		ip link set lo up
		ip link add clients up type bridge
		ip link add routes up type bridge
		ip address add %s254/24 dev clients`, clientNetwork)
}

func (w *world) createHost(n *node) {
	w.shell("ip netns add %[1]s; ip -n %[1]s link set lo up", n.name)
	for bridge, address := range map[string]string{"clients": n.clientIP, "routes": n.routeIP} {
		w.shell(`
			ip link add %[1]s-%[2]s up master %[2]s type veth peer name %[2]s netns %[1]s
			ip -n %[1]s address add %[3]s/24 dev %[2]s
			ip -n %[1]s link set %[2]s up`, n.name, bridge, address)
	}
	w.nft(n, "add table ip faults; add chain ip faults input { type filter hook input priority 0; }")
}

// drop makes a node discard all that another node sends it.
func (w *world) drop(from, to *node) {
	w.nft(to, "add rule ip faults input ip saddr "+from.routeIP+" drop")
}

// reject makes a node's firewall reset the connections of another node. Resets themselves pass.
func (w *world) reject(from, to *node) {
	w.nft(to, "add rule ip faults input ip saddr "+from.routeIP+" tcp flags & rst == 0 reject with tcp reset")
}

func (w *world) repairNetwork() {
	for _, n := range w.nodes {
		w.nft(n, "flush chain ip faults input")
	}
}

func (w *world) nft(n *node, commands string) {
	w.shell("nsenter %s nft '%s'", n.namespaceFlag(), commands)
}

// shell runs a script that must succeed. Only the test's goroutine may call it.
func (w *world) shell(format string, args ...any) {
	script := fmt.Sprintf(format, args...)
	if output, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v\n%s", strings.TrimSpace(script), err, output)
	}
}
