//go:build e2e

package e2e

import "testing"

func TestPythonRequestsReadsEveryStream(t *testing.T) {
	t.Parallel()
	readStreamsWithRequests(t, startStatuswire(t))
}
