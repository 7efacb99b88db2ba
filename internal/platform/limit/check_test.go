package limit_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestMeterCheckHasNoSideEffects(t *testing.T) {
	rules := limit.MeterRules{CountWildcards: true, Categories: limit.Rule{Value: 3}, Subscriptions: limit.Rule{Value: 4}, Operations: limit.Rule{Value: 10}}
	m, now := limit.NewMeter(rules), time.Now()
	literal := func(category string) limit.SubOp { return limit.SubOp{Conversation: "c1", Category: category} }
	wide := limit.SubOp{Conversation: "c2", Category: limit.Wildcard, Covered: []string{"a", "b"}}
	for _, op := range []limit.SubOp{literal("a"), literal("b"), wide, literal("c"), literal("a"), {}} {
		before := m.Usage(now)
		want := m.Check(op)
		if after := m.Usage(now); !reflect.DeepEqual(after, before) {
			t.Fatalf("%+v: usage after Check is %+v, want %+v", op, after, before)
		}
		if got := m.Sub(op); got != want {
			t.Fatalf("%+v: Check returned %+v, Sub returned %+v", op, want, got)
		}
	}
}

func TestChangesCheckHasNoSideEffects(t *testing.T) {
	c, now, rule := limit.NewChanges(), time.Now(), limit.Rule{Value: 2}
	if v, u := c.Check(now, "alice", "status.a.x", rule); v.Hit() || u.Used != 0 || u.Limit != 2 || c.Users() != 0 {
		t.Fatalf("unknown user: %+v, %+v, %d users", v, u, c.Users())
	}
	m := c.Open(now, "alice", rule)
	for _, subject := range []string{"status.a.x", "status.b.x", "status.c.x"} {
		want := m.Check(now, subject)
		next, _ := c.Check(now, "alice", subject, rule)
		if got := m.Sub(now, subject); got != want || got != next {
			t.Fatalf("%s: Check returned %+v and %+v, Sub returned %+v", subject, want, next, got)
		}
	}
	m.Close(now, []string{"status.a.x"})
	for range 2 {
		if v, u := c.Check(now, "alice", "status.a.x", rule); !v.Free || u.Used != 2 {
			t.Fatalf("to restore: %+v, %+v", v, u)
		}
	}
	if v, _ := c.Check(now, "alice", "status.b.x", rule); !v.Refused() || v.RetryAfterSeconds() != 60 {
		t.Fatalf("another one: %+v", v)
	}
}

func TestCheckConsidersOpenBatch(t *testing.T) {
	c, now, rule := limit.NewChanges(), time.Now(), limit.Rule{Value: 1}
	m := c.Open(now, "alice", rule)
	m.Sub(now, "status.a.x")
	if v := m.Check(now, "status.a.y"); v.Hit() || v.Free {
		t.Errorf("the same connection: %+v", v)
	}
	if v, _ := c.Check(now, "alice", "status.a.y", rule); !v.Refused() {
		t.Errorf("a new connection: %+v", v)
	}
	if v := m.Check(now.Add(limit.BatchPeriod), "status.a.y"); !v.Refused() {
		t.Errorf("a moment later: %+v", v)
	}
}
