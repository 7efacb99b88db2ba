//go:build integration

package checkpoint_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// While the stream has no leader, broadcasts are the only source of other nodes' checkpoints.
func TestResumeOnOtherNodeWithoutStream(t *testing.T) {
	t.Parallel()
	s := clusterServer(t)
	n1, n2 := startClusterStore(t, s, "n1"), startClusterStore(t, s, "n2")
	h := mustOpen(t, n1, tabKey)
	setSequence(h, engineSubject(1), 100)
	h.Close()
	testkit.Eventually(t, "the other node has the checkpoint", func() bool { return len(n2.Subjects(tabKey)) > 0 })
	wantResumesFrom(t, mustOpen(t, n2, tabKey), engineSubject(1), 100)
}
