//go:build load

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestStressPostgresLatency measures the delays that clients see with a PostgreSQL directory.
func TestStressPostgresLatency(t *testing.T) {
	const slowQuery = 3 * time.Second
	d := newPostgresFixture(t,
		"directory {", "directory {\n  timeout: \"5s\"",
		"conversation = $2", fmt.Sprintf("conversation = $2 and (user_id <> 'slow' or pg_sleep(%g) is not null)", slowQuery.Seconds()))

	t.Run("a row that is deleted or updated ends its subscription within a second", func(t *testing.T) {
		d := d.withT(t)
		const users, rounds = 20, 10
		d.exec(fmt.Sprintf("insert into conversations select 'c' || i from generate_series(0, %d) i", users*rounds-1))
		d.exec(fmt.Sprintf("insert into members select 'c' || i, 'user' || i %% %d from generate_series(0, %d) i", users, users*rounds-1))
		browsers := make([]*userClient, users)
		for u := range browsers {
			browsers[u] = d.connect(fmt.Sprintf("user%d", u))
		}
		conn := d.pg.Connect(t, "team")
		var took []time.Duration
		for i := range users * rounds {
			v, c := browsers[i%users], fmt.Sprintf("c%d", i)
			if refused := v.subscribe("status." + c + ".engine"); refused != "" {
				t.Fatal(refused)
			}
			sql := "delete from members where conversation = $1"
			if i%2 == 1 {
				sql = "update members set user_id = 'another' where conversation = $1"
			}
			start := time.Now()
			if _, err := conn.Exec(t.Context(), sql, c); err != nil {
				t.Fatal(err)
			}
			v.wantError(`Subscription to "status.`+c+`.engine"`, "has ended")
			took = append(took, time.Since(start))
		}
		slices.Sort(took)
		p99 := took[len(took)*99/100-1]
		t.Logf("from statement to client error, %d samples: p50 %v, p99 %v, max %v", len(took), took[len(took)/2], p99, took[len(took)-1])
		if p99 >= time.Second {
			t.Errorf("the p99 is %v", p99)
		}
	})

	t.Run("a slow query does not block other clients", func(t *testing.T) {
		d := d.withT(t)
		d.exec("insert into conversations values ('all'), ('more')")
		d.exec("insert into members select c, u from unnest(array['all', 'more']) c, unnest(array['slow', 'alice', 'bob', 'carol']) u")
		slow, alice, bob, carol := d.connect("slow"), d.connect("alice"), d.connect("bob"), d.connect("carol")
		if refused := alice.subscribe("status.all.engine"); refused != "" {
			t.Fatal(refused)
		}
		start := time.Now()
		slow.send(t, "SUB status.all.engine 1\r\nPING\r\n")
		for _, v := range []*userClient{bob, carol, alice} {
			if refused := v.subscribe("status.more.engine"); refused != "" {
				t.Error(refused)
			}
		}
		d.wantDelivery(alice, "status.all.engine")
		others := time.Since(start)
		if line := slow.line(t); line != "PONG" {
			t.Errorf("the slow client got %q", line)
		}
		if all := time.Since(start); all < slowQuery || others > slowQuery {
			t.Errorf("the slow one took %v, all the others %v", all, others)
		}
		d.wantDelivery(slow, "status.all.engine")
	})
}
