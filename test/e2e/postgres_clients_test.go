//go:build e2e

package e2e

import "testing"

// TestClientsWithPostgresDirectory runs node/configured/team.mjs, which tests nats-core,
// nats.ws and @statuswire/client with a PostgreSQL directory.
func TestClientsWithPostgresDirectory(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	d := newPostgresFixture(t, "directory {", "limits { subscription_changes: 10000 }\ndirectory {")
	runNodeTests(t, "node", append(nodeEnv(t, d.s), d.pg.Env()...), "configured/team.mjs")
}

// TestUnmodifiedClientsOutlastOutageOfDirectory runs node/configured/outage.mjs.
func TestUnmodifiedClientsOutlastOutageOfDirectory(t *testing.T) {
	t.Parallel() // mostly idle
	d := newPostgresFixture(t)
	runNodeTests(t, "node", append(nodeEnv(t, d.s), d.pg.Env()...), "configured/outage.mjs")
}
