//go:build machine && linux

package machine

import (
	"strings"
	"testing"
)

const (
	listContainers = "docker ps --all --quiet"
	listVolumes    = "docker volume ls --quiet"
)

func newDockerGuest(t *testing.T, saved files) *guest {
	g := newGuest(t, releaseFiles(t, "statuswire_*_image_amd64.oci.tar", "compose.yaml"), saved)
	g.run("sudo systemctl start docker")
	return g
}

func TestDocker(t *testing.T) {
	t.Parallel()
	page := readGuide(t, "docker.md")
	g := newDockerGuest(t, nil)
	page.follow(g, "Run with Docker")
	page.follow(g, "Publish a status")
	g.run("docker compose exec statuswire statuswire token --user alice --ttl 24h >alice.token")
	writeData(g)
	g.want("! docker compose exec statuswire statuswire backup monday.backup", "- for standard output")
	page.follow(g, "Back up")
	g.wantExactly("stat --format %a statuswire.backup statuswire-keys.tar", "600\n600")
	saved := g.fetch("statuswire.backup", "statuswire-keys.tar", "alice.token", "service.token")

	nodes := page.follow(g, "Run three nodes")
	for _, name := range []string{"node1", "node2", "node3"} {
		if !strings.Contains(nodes, "\n"+name+" ") {
			t.Errorf("node list lacks %s:\n%s", name, nodes)
		}
	}
	g.run("docker compose --profile cluster exec -T node1 statuswire restore - --replace <statuswire.backup")
	wantData(g)

	down := page.scripts("Stop or delete everything")
	g.run(down[0])
	g.wantExactly(listContainers, "")
	g.want(listVolumes, "statuswire_keys", "statuswire_data", "statuswire_node1")
	g.run(strings.Join(down[1:], ""))
	g.wantExactly(listVolumes, "")
	g.cutPower()

	empty := newDockerGuest(t, saved)
	empty.run("docker load --input statuswire_*_image_amd64.oci.tar")
	page.follow(empty, "Restore onto a new machine")
	wantData(empty)
}
