//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

func TestPublishingCachesPostgresLookup(t *testing.T) {
	t.Parallel()
	// Each query about "busy" takes a new advisory lock, which outlives the rollback.
	d := newPostgresFixture(t, "select 1 from conversations where", "select id <> 'busy' or pg_try_advisory_lock((random() * 1e18)::bigint) from conversations where")
	d.exec("insert into conversations values ('busy')")
	// The insert's notification invalidates the cache, so it must arrive before the first
	// publish. Notifications arrive in commit order: wait for the effect of a later one.
	d.exec("insert into conversations values ('later')")
	d.exec("insert into members values ('later', 'dave')")
	dave := d.connect("dave")
	if refused := dave.subscribe("status.later.engine"); refused != "" {
		t.Fatal(refused)
	}
	d.exec("delete from members where conversation = 'later'")
	dave.wantError(`Subscription to "status.later.engine"`, "has ended")

	began := time.Now()
	publishTexts(t, d.s, "status.busy.engine", numberedTexts("status", 200)...)
	allowed := 1 + int(time.Since(began)/directory.MaxReplyAge)
	var queries int
	if err := d.pg.Connect(t, "team").QueryRow(t.Context(), "select count(*) from pg_locks where locktype = 'advisory'").Scan(&queries); err != nil {
		t.Fatal(err)
	}
	if queries < 1 || queries > allowed {
		t.Errorf("200 statuses in one conversation caused %d queries, want 1 to %d", queries, allowed)
	}
}
