//go:build e2e

package test

import "testing"

// TestClientsSeeWhatRowsOfATeamSay runs node/configured/team.mjs: nats-core, nats.ws and our
// client, none of them modified, in front of a team's database.
func TestClientsWithPostgresDirectory(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	d := newPostgresFixture(t, "directory {", "limits { subscription_changes: 10000 }\ndirectory {")
	runNodeTests(t, "node", append(nodeEnv(t, d.s), d.pg.Env()...), "configured/team.mjs")
}
