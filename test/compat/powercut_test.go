//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestUpgradeDetectsEarlierPowerCut(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		for name, lost := range map[string]bool{"kill": false, "deletion and kill": false, "block cut": true, "reboot": true} {
			t.Run(name, func(t *testing.T) {
				n := newNode(t).start(t, r.Binary(t))
				js := n.connect(t, "service")
				for _, c := range []string{"c1", "c2"} {
					n.cli(t, "conversation", "create", c, "--owner", "alice")
					publishText(t, js, "status."+c+".engine", "synced")
				}
				block := filepath.Join(n.dir, "streams/jetstream/STATUS/streams/STATUS/msgs/1.blk")
				synced, err := os.Stat(block)
				testkit.Must(t, err)
				testkit.Eventually(t, "sync_interval to pass", func() bool { return time.Since(synced.ModTime()) > time.Second })
				if name == "deletion and kill" {
					n.cli(t, "conversation", "delete", "c2")
				} else {
					publishText(t, js, "status.c1.engine", "unsynced")
				}
				testkit.Must(t, n.cmd.Process.Kill())
				<-n.exited
				switch name {
				case "block cut":
					testkit.Must(t, os.Truncate(block, synced.Size()))
				case "reboot":
					testkit.Must(t, os.Chtimes(filepath.Join(n.dir, "endpoints.json"), time.Unix(1e9, 0), time.Unix(1e9, 0)))
				}
				if lost && r.atLeast("0.4") {
					changeBootID(t, n)
				}
				stream, err := n.start(t, currentBinary(t)).operator(t).Stream(t.Context(), "STATUS")
				testkit.Must(t, err)
				if m := stream.CachedInfo().Config.Metadata; history.WritesLostAt(m).IsZero() == lost {
					t.Errorf("the metadata is %v, want lost writes: %t", m, lost)
				}
			})
		}
	})
}

// changeBootID makes the marker of a killed server look like one from before a reboot. Releases
// before 0.4 write none.
func changeBootID(t *testing.T, n *node) {
	marker := filepath.Join(n.dir, "streams", "running.json")
	info, err := os.Stat(marker)
	testkit.Must(t, err)
	writeFile(t, marker, strings.Replace(readFile(t, marker), `"boot_id":"`, `"boot_id":"earlier-`, 1))
	testkit.Must(t, os.Chtimes(marker, info.ModTime(), info.ModTime()))
}
