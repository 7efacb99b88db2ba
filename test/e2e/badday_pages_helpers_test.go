package e2e

import "testing"

// runBadDayPages runs page/badday/table.mjs: each client, as the manual shows it, through a long
// sleep, a dead connection, a slow link, a late token, a server restart and Back.
func runBadDayPages(t *testing.T, env ...string) {
	t.Helper()
	needClient(t)
	runNodeTests(t, "page", append(env, "STATUSWIRE_BIN="+binary(t)), "badday/table.mjs")
}
