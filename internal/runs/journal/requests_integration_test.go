//go:build integration

package journal

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestRepeatedWriteRecognizesOnlyItselfInCluster(t *testing.T) {
	t.Parallel()
	checkRepeatedWrite(t, enginetest.StartAll(t, enginetest.Cluster(t, 0))[0])
}
