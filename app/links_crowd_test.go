//go:build !race

// The viewers read 38 MB of JSON within the default deadline of a link's requests, which is too much for
// the race detector. TestViewersOfOneLinkReadSmallLogTogether takes the same path with it.

package app_test

import "testing"

func TestOneLinkServesManyViewers(t *testing.T) {
	s := newSharedLogs(t)
	s.write("build", 3*shortLogBytes)
	s.openTogether("build", 3*shortLogBytes)
}
