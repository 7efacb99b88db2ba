package limit_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

// testConn simulates a client connection and tracks its subscriptions.
type testConn struct {
	t        *testing.T
	meter    *limit.ChangeMeter
	subjects []string
}

func openConn(t *testing.T, c *limit.Changes, rule limit.Rule) *testConn {
	return &testConn{t: t, meter: c.Open(time.Now(), "alice", rule)}
}

func (b *testConn) sub(subject string) limit.Result {
	v := b.meter.Sub(time.Now(), subject)
	if !v.Refused() {
		b.subjects = append(b.subjects, subject)
	}
	return v
}

// wantCounted subscribes to the subjects and checks that each is allowed and not free.
func (b *testConn) wantCounted(subjects ...string) {
	b.t.Helper()
	for _, s := range subjects {
		if v := b.sub(s); v.Hit() || v.Free {
			b.t.Fatalf("SUB %s: %+v, want it allowed and counted", s, v)
		}
	}
}

// wantFree subscribes to the subjects and checks that none is counted.
func (b *testConn) wantFree(subjects ...string) {
	b.t.Helper()
	for _, s := range subjects {
		if v := b.sub(s); !v.Free {
			b.t.Fatalf("SUB %s: %+v, want it free", s, v)
		}
	}
}

func (b *testConn) wantRejected(subject string, retryAfter time.Duration) {
	b.t.Helper()
	v := b.sub(subject)
	if !v.Refused() || v.Name != limit.SubscriptionChanges || v.RetryAfter != retryAfter {
		b.t.Fatalf("SUB %s: %+v, want it refused for %v", subject, v, retryAfter)
	}
}

func (b *testConn) wantUsed(want int) {
	b.t.Helper()
	if got := b.meter.Usage(time.Now()).Used; got != want {
		b.t.Fatalf("%d changes are counted, want %d", got, want)
	}
}

func (b *testConn) unsub(subjects ...string) {
	for _, s := range subjects {
		b.meter.Unsub(time.Now(), s)
	}
}

func (b *testConn) close() { b.meter.Close(time.Now(), b.subjects) }

// restorableSet returns n subjects in distinct conversations, so that each is a separate change.
func restorableSet(name string, n int) []string {
	var s []string
	for i := range n {
		s = append(s, fmt.Sprintf("status.%s-%d.engine", name, i))
	}
	return s
}

var thirtyPerMinute = limit.Rule{Value: 30}

func TestSubscriptionChangeLimit(t *testing.T) {
	tests := []struct {
		name string
		run  func(t *testing.T, c *limit.Changes)
	}{
		{"thirty pass, the next waits until the first is a minute old", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 30)...)
			b.wantRejected("status.c1.more", time.Minute)
			time.Sleep(time.Minute - 1)
			b.wantRejected("status.c1.more", 1)
			time.Sleep(time.Nanosecond)
			b.wantCounted(restorableSet("c2", 30)...)
			b.wantRejected("status.c1.more", time.Minute)
		}},
		{"each change leaves the window after a minute", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			for _, s := range restorableSet("c1", 30) {
				b.wantCounted(s)
				time.Sleep(time.Second)
			}
			b.wantRejected("status.c2.a", 30*time.Second)
			time.Sleep(30 * time.Second)
			b.wantCounted("status.c2.a")
			b.wantRejected("status.c3.a", time.Second)
			time.Sleep(time.Second)
			b.wantCounted("status.c3.a")
		}},
		{"no burst across a minute boundary", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			time.Sleep(59 * time.Second)
			b.wantCounted(restorableSet("c1", 30)...)
			time.Sleep(2 * time.Second)
			b.wantRejected("status.c1.more", 58*time.Second)
		}},
		{"UNSUB counts and always passes", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 15)...)
			time.Sleep(time.Second)
			b.unsub(restorableSet("c1", 15)...)
			b.wantRejected("status.c2.a", 59*time.Second)
			time.Sleep(29 * time.Second)
			b.unsub(restorableSet("c3", 100)...)
			b.wantUsed(30)
			time.Sleep(30 * time.Second)
			b.wantRejected("status.c2.a", 30*time.Second)
		}},
		{"operations in one conversation are batched", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted("status.c1.engine", "status.c1.tool", "presence.c1")
			time.Sleep(limit.BatchPeriod - 1)
			b.unsub("status.c1.tool")
			b.wantCounted("status.c1.info")
			b.wantUsed(1)
			time.Sleep(time.Nanosecond) // the batch period has ended
			b.wantCounted("status.c1.error")
			b.wantUsed(2)
			openConn(t, c, thirtyPerMinute).wantCounted("status.c1.error")
			b.wantCounted("status.c2.error")
			b.wantUsed(4)
		}},
		{"server busy time is excluded from the batch period", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			startedAt := time.Now()
			time.Sleep(time.Second) // time before the change does not extend its batch
			b.wantCounted("status.c1.engine")
			time.Sleep(time.Second)
			b.meter.ExcludeBusyTime(startedAt, time.Now)
			time.Sleep(limit.BatchPeriod - 1)
			b.wantCounted("status.c1.tool")
			b.wantUsed(1)
			time.Sleep(time.Nanosecond)
			startedAt = time.Now()
			time.Sleep(time.Second)
			b.meter.ExcludeBusyTime(startedAt, time.Now) // an expired batch stays expired
			b.wantCounted("status.c1.info")
			b.wantUsed(2)
		}},
		{"an open batch continues at the limit", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 29)...)
			b.wantCounted("status.c2.engine", "status.c2.tool")
			b.wantRejected("status.c3.engine", time.Minute)
			b.wantCounted("status.c2.info")
			b.wantUsed(30)
		}},
		{"an UNSUB at the limit does not admit later SUBs", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 30)...)
			time.Sleep(time.Second)
			for range 5 {
				b.unsub("status.c1-0.engine") // all five are one change
				b.wantRejected("status.c1-0.engine", 59*time.Second)
			}
			time.Sleep(59 * time.Second)
			b.wantUsed(1)
			b.wantCounted("status.c1-0.engine")
			b.wantUsed(2)
		}},
		{"batch size is limited", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			for range 5 * limit.MaxBatchSize / 2 {
				b.wantCounted("status.c1.engine")
				b.unsub("status.c1.engine")
			}
			b.wantUsed(5)
			for range 22 * limit.MaxBatchSize {
				b.unsub("status.c2.engine")
			}
			b.wantUsed(5 + 22)
		}},
		{"rejected SUBs do not count", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 30)...)
			for i := range 59 {
				time.Sleep(time.Second)
				b.wantRejected("status.c1.more", time.Duration(59-i)*time.Second)
			}
			time.Sleep(time.Second)
			b.wantUsed(0)
			b.wantCounted("status.c1.more")
		}},
		{"several connections of a user count together", func(t *testing.T, c *limit.Changes) {
			one, two, three := openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute)
			one.wantCounted(restorableSet("c1", 10)...)
			two.wantCounted(restorableSet("c1", 10)...)
			time.Sleep(10 * time.Second)
			three.wantCounted(restorableSet("c1", 10)...)
			one.wantRejected("status.c2.a", 50*time.Second)
			three.wantRejected("status.c2.a", 50*time.Second)
			two.unsub("status.c1-0.engine")
			three.wantRejected("status.c2.a", 50*time.Second)
		}},
		{"other users are unaffected", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 30)...)
			bob := &testConn{t: t, meter: c.Open(time.Now(), "bob", thirtyPerMinute)}
			bob.wantCounted(restorableSet("c1", 30)...)
		}},
		{"reconnecting keeps the count", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 20)...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantUsed(20)
			b.wantCounted(restorableSet("c2", 10)...)
			b.wantRejected("status.c2.more", time.Minute)
		}},
		{"a reconnect with the same set is free, as often as it happens", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 10)...)
			for range 100 {
				b.close()
				time.Sleep(100 * time.Millisecond)
				b = openConn(t, c, thirtyPerMinute)
				b.wantFree(restorableSet("c1", 10)...)
				b.wantUsed(10)
			}
		}},
		{"a reconnect with the same set is free at the limit", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 30)...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(restorableSet("c1", 30)...)
			b.wantRejected("status.c1.more", time.Minute)
		}},
		{"any connection can restore in any order", func(t *testing.T, c *limit.Changes) {
			one, two := openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute)
			one.wantCounted(restorableSet("c1", 5)...)
			two.wantCounted(restorableSet("c2", 5)...)
			one.close()
			two.close()
			one, two = openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute)
			s1, s2 := restorableSet("c1", 5), restorableSet("c2", 5)
			for i := range 5 {
				one.wantFree(s2[4-i])
				two.wantFree(s1[4-i])
			}
			one.wantUsed(10)
		}},
		{"a reconnect with another set counts", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 10)...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c2", 10)...)
			b.wantUsed(20)
		}},
		{"only the restored part of a set is free", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 10)...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(restorableSet("c1", 6)...)
			b.wantCounted(restorableSet("c2", 4)...)
			b.wantUsed(14)
			b.wantCounted("status.c1-9.engine") // c2 used up its credit
		}},
		{"restoring is free for two minutes", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted("status.c1.a", "status.c2.a")
			b.close()
			time.Sleep(limit.RestorePeriod - 1)
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree("status.c1.a")
			time.Sleep(time.Nanosecond)
			b.wantCounted("status.c2.a")
			b.wantUsed(1)
		}},
		{"a connection uses its own higher limit", func(t *testing.T, c *limit.Changes) {
			b, more := openConn(t, c, thirtyPerMinute), openConn(t, c, limit.Rule{Value: 50})
			b.wantCounted(restorableSet("c1", 30)...)
			more.wantCounted(restorableSet("c2", 20)...)
			more.wantRejected("status.c2.more", time.Minute)
			b.meter.SetRule(limit.Rule{Value: 60})
			b.wantCounted("status.c1.more")
			b.meter.SetRule(limit.Rule{Value: limit.Unlimited})
			b.wantCounted(restorableSet("c3", 100)...)
		}},
		{"a connection uses its own lower limit", func(t *testing.T, c *limit.Changes) {
			b, less := openConn(t, c, thirtyPerMinute), openConn(t, c, limit.Rule{Value: 10})
			for _, s := range restorableSet("c1", 20) {
				b.wantCounted(s)
				time.Sleep(time.Second)
			}
			less.wantRejected("status.c2.a", 50*time.Second) // when the tenth newest is a minute old
			time.Sleep(50 * time.Second)
			less.wantCounted("status.c2.a")
		}},
		{"new SUBs displace the oldest set", func(t *testing.T, c *limit.Changes) {
			one, two := openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute)
			one.wantCounted("status.c1.a")
			two.wantCounted("status.c2.a")
			one.close()
			two.close()
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted("status.c3.a")
			b.wantFree("status.c2.a")
			b.wantCounted("status.c1.a")
		}},
		{"a connected user is never pruned", func(t *testing.T, c *limit.Changes) {
			openConn(t, c, thirtyPerMinute).close()
			b := openConn(t, c, thirtyPerMinute)
			time.Sleep(10 * limit.RestorePeriod)
			b.wantCounted(restorableSet("c1", 30)...)
			openConn(t, c, thirtyPerMinute).wantRejected("status.c2.a", time.Minute)
		}},
		{"dry run counts and allows", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, limit.Rule{Value: 2, DryRun: true})
			b.wantCounted("status.c1.a", "status.c2.a")
			time.Sleep(time.Second)
			want := limit.Result{
				Name: limit.SubscriptionChanges, Limit: 2, Used: 2, Wanted: 1,
				RetryAfter: 59 * time.Second, Dry: true, Counted: true,
			}
			if v := b.sub("status.c1.c"); v != want || v.Refused() {
				t.Fatalf("got %+v, want %+v", v, want)
			}
		}},
		{"a limit of 0 refuses every SUB but not one that restores", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted("status.c1.a")
			b.close()
			b = openConn(t, c, limit.Rule{})
			b.wantFree("status.c1.a")
			b.wantRejected("status.c1.b", 0)
		}},
		{"idle users are pruned", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(restorableSet("c1", 10)...)
			b.close()
			b.close()
			time.Sleep(limit.RestorePeriod - 1)
			c.Prune(time.Now())
			if c.Users() != 1 {
				t.Fatalf("%d users before the end of RestorePeriod", c.Users())
			}
			time.Sleep(time.Nanosecond)
			c.Prune(time.Now())
			if c.Users() != 0 {
				t.Fatalf("%d users after it", c.Users())
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { tt.run(t, limit.NewChanges()) })
		})
	}
}

func TestChangesEvictsOldestIdleUser(t *testing.T) {
	c := limit.NewChanges()
	now := time.Now()
	for i := range limit.MaxIdleUsers + 10 {
		m := c.Open(now, fmt.Sprint(i), thirtyPerMinute)
		m.Sub(now, "status.c1.a")
		m.Close(now, []string{"status.c1.a"})
	}
	if got := c.Users(); got != limit.MaxIdleUsers {
		t.Fatalf("%d users, want %d", got, limit.MaxIdleUsers)
	}
	if u := c.Open(now, "0", thirtyPerMinute).Usage(now); u.Used != 0 {
		t.Errorf("the first user was not evicted: %+v", u)
	}
	if u := c.Open(now, fmt.Sprint(limit.MaxIdleUsers+9), thirtyPerMinute).Usage(now); u.Used != 1 {
		t.Errorf("the last user was evicted: %+v", u)
	}
}

func TestChangesLimitsRestorableSubscriptions(t *testing.T) {
	c := limit.NewChanges()
	now := time.Now()
	observer := c.Open(now, "alice", thirtyPerMinute)
	for i := range 5 {
		c.Open(now, "alice", thirtyPerMinute).Close(now, restorableSet(fmt.Sprint("c", i), 300))
	}
	if got := observer.Restorable(now); got != 900 {
		t.Fatalf("%d can be restored, want the newest 3 sets", got)
	}
	if v := observer.Sub(now, "status.c0-0.engine"); v.Free {
		t.Fatal("the oldest set was not dropped")
	}
	c.Open(now, "alice", thirtyPerMinute).Close(now, restorableSet("c9", 5*limit.MaxRestorable))
	if got := observer.Restorable(now); got != limit.MaxRestorable {
		t.Fatalf("%d can be restored, want %d", got, limit.MaxRestorable)
	}
}

func TestChangesConcurrentConnections(t *testing.T) {
	c := limit.NewChanges()
	now := time.Now()
	var wg sync.WaitGroup
	var mu sync.Mutex
	passed := 0
	for i := range 8 {
		wg.Go(func() {
			for j := range 50 {
				m := c.Open(now, "alice", thirtyPerMinute)
				if v := m.Sub(now, fmt.Sprintf("status.c%d.cat%d", i, j)); !v.Refused() {
					mu.Lock()
					passed++
					mu.Unlock()
				}
				m.Usage(now)
				m.Close(now, nil)
			}
		})
	}
	wg.Wait()
	if passed != thirtyPerMinute.Value {
		t.Fatalf("%d passed", passed)
	}
	c.Prune(now.Add(limit.RestorePeriod))
	if c.Users() != 0 {
		t.Fatalf("%d users are left", c.Users())
	}
}

func TestMultiSubjectSubCountsAsOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := openConn(t, limit.NewChanges(), thirtyPerMinute)
		b.wantCounted(restorableSet("c1", 29)...)
		var many []string
		for i := range 2 * limit.MaxBatchSize {
			many = append(many, fmt.Sprintf("status.c2.x%d", i))
		}
		if v := b.meter.Sub(time.Now(), many...); v != (limit.Result{Counted: true}) {
			t.Fatalf("%d at once: %+v", len(many), v)
		}
		b.wantUsed(30)
		b.wantRejected("status.c2.engine", time.Minute) // the batch is full
	})
}

func TestMultiSubjectSubRestoresAtomically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := limit.NewChanges()
		held := []string{"status.c1.a", "status.c1.b", "status.c1.c"}
		b := openConn(t, c, limit.Rule{Value: 2})
		if v := b.meter.Sub(time.Now(), held...); v != (limit.Result{Counted: true}) {
			t.Fatalf("three at once: %+v", v)
		}
		b.meter.Close(time.Now(), held)
		b = openConn(t, c, limit.Rule{Value: 1})
		if v := b.meter.Sub(time.Now(), append(held, "status.c1.d", "status.c1.e")...); !v.Refused() || v.Wanted != 1 {
			t.Fatalf("three restorable and two new subjects at the limit: %+v", v)
		}
		if v := b.meter.Sub(time.Now(), held...); !v.Free {
			t.Fatalf("the rejected SUB consumed restore credits: %+v", v)
		}
		b.wantUsed(1)
		if v := b.meter.Sub(time.Now(), held...); !v.Refused() {
			t.Fatalf("restored twice: %+v", v)
		}
	})
}

func TestChangesIncludesRemoteChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := limit.NewChanges()
		c.AddRemote(time.Now(), "alice", 10, thirtyPerMinute) // before she connects to this node
		b := openConn(t, c, thirtyPerMinute)
		b.wantUsed(10)
		b.wantCounted(restorableSet("c1", 10)...)
		c.AddRemote(time.Now(), "alice", 10, thirtyPerMinute)
		b.wantRejected("status.c2.engine", time.Minute)
		time.Sleep(time.Minute)
		b.wantCounted("status.c2.engine")
		b.close()
		c.AddRemote(time.Now(), "bob", 1_000_000_000, thirtyPerMinute)
		time.Sleep(limit.RestorePeriod)
		if c.Users() != 2 {
			t.Errorf("got %d users, want 2", c.Users())
		}
		c.Prune(time.Now())
		if c.Users() != 0 {
			t.Errorf("got %d users after Prune, want 0", c.Users())
		}
	})
}
