package limit_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestRestoreCreditsResistKnownAttacks(t *testing.T) {
	s, other := restorableSet("c1", 5), restorableSet("c2", 5)
	tests := []struct {
		name string
		run  func(t *testing.T, c *limit.Changes)
	}{
		{"taking the same twice", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(s...)
			openConn(t, c, thirtyPerMinute).wantCounted(s...)
			b.wantCounted(s...)
		}},
		{"swapping two sets by reconnecting", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			for _, set := range [][]string{other, s, other, s, other} {
				b.close()
				b = openConn(t, c, thirtyPerMinute)
				b.wantCounted(set...)
			}
			b.wantRejected(s[0], time.Minute)
		}},
		{"swapping two sets with a second connection kept open", func(t *testing.T, c *limit.Changes) {
			second := openConn(t, c, thirtyPerMinute)
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			b.close()
			second.wantCounted(other...)
			second.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			b.wantUsed(15)
		}},
		{"swapping two sets behind a small one that is restored first", func(t *testing.T, c *limit.Changes) {
			b, small := openConn(t, c, thirtyPerMinute), openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			small.wantCounted("status.c3.a")
			b.close()
			small.close()
			small = openConn(t, c, thirtyPerMinute)
			small.wantFree("status.c3.a")
			small.wantCounted(other...)
			small.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
		}},
		{"unsubscribing and subscribing again", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(s...)
			b.unsub(s[0])
			b.subjects = b.subjects[1:]
			b.close()
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(s[1:]...)
			b.wantCounted(s[0])
			b.wantUsed(7)
		}},
		{"closing a connection that holds nothing, again and again", func(t *testing.T, c *limit.Changes) {
			b := openConn(t, c, thirtyPerMinute)
			b.wantCounted(s...)
			b.close()
			for range 10 {
				b.close()
				openConn(t, c, thirtyPerMinute).close()
			}
			b = openConn(t, c, thirtyPerMinute)
			b.wantFree(s...)
			b.wantCounted(s...)
		}},
		{"restoring another user's set", func(t *testing.T, c *limit.Changes) {
			bob := &testConn{t: t, meter: c.Open(time.Now(), "bob", thirtyPerMinute)}
			bob.wantCounted(s...)
			bob.close()
			openConn(t, c, thirtyPerMinute).wantCounted(s...)
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { tt.run(t, limit.NewChanges()) })
		})
	}
}

// The test checks the invariants of restore.go under random operations.
func TestRestoreCreditsCannotBeAccumulated(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 4))
		steps := make([]byte, 600)
		for i := range steps {
			steps[i] = byte(r.Uint32())
		}
		simulateChanges(t, 1+uint8(seed%12), steps)
	}
}

// FuzzChanges checks the same invariants as TestRestoreCreditsCannotBeAccumulated.
func FuzzChanges(f *testing.F) {
	f.Fuzz(func(t *testing.T, value uint8, steps []byte) {
		simulateChanges(t, value%12+1, steps)
	})
}

// simulation tracks one user's operations in order to check invariants.
type simulation struct {
	t       *testing.T
	changes *limit.Changes
	rule    limit.Rule
	now     time.Time
	conns   [4]*testConn

	counted []time.Time       // every change that was counted
	last    map[string]*batch // latest change per connection and conversation
	netSubs map[string]int    // non-restoring SUBs minus UNSUBs, by subject
	peak    int               // most subscriptions held since credits were last zero
}

// batch is a counted change and its number of SUBs and UNSUBs so far.
type batch struct {
	at        time.Time
	size      int
	overLimit bool // above the limit
}

// simulateChanges runs one user with four connections. Each step is encoded in two bytes.
func simulateChanges(t *testing.T, value uint8, steps []byte) {
	t.Helper()
	l := &simulation{t: t, changes: limit.NewChanges(), rule: limit.Rule{Value: int(value)}, now: time.Now(), netSubs: map[string]int{}, last: map[string]*batch{}}
	observer := l.changes.Open(l.now, "alice", l.rule)
	for len(steps) >= 2 {
		op, arg := steps[0], steps[1]
		steps = steps[2:]
		i := int(arg & 3)
		subject := fmt.Sprintf("status.c%d.%c", arg>>2&3, 'a'+arg>>4&1)
		switch {
		case op < 128:
			l.sub(i, subject)
		case op < 160:
			l.unsub(i)
		case op < 224:
			l.reconnect(i)
		default:
			l.now = l.now.Add(time.Duration(arg) * time.Duration(op-223) * 20 * time.Millisecond)
		}
		l.checkInvariants(observer)
	}
	for i := range l.conns {
		if l.conns[i] != nil {
			l.reconnect(i)
		}
	}
	l.now = l.now.Add(limit.RestorePeriod)
	if n := observer.Restorable(l.now) + observer.Usage(l.now).Used; n != 0 {
		t.Fatalf("%d are counted or restorable at the end", n)
	}
	observer.Close(l.now, nil)
	l.changes.Prune(l.now.Add(limit.RestorePeriod))
	if l.changes.Users() != 0 {
		t.Fatal("the user was not pruned")
	}
}

func (l *simulation) recentChanges() int {
	n := 0
	for _, at := range l.counted {
		if l.now.Sub(at) < limit.ChangesPeriod {
			n++
		}
	}
	return n
}

func (l *simulation) sub(i int, subject string) {
	if l.conns[i] == nil {
		l.conns[i] = &testConn{meter: l.changes.Open(l.now, "alice", l.rule)}
	}
	b, before, joins := l.conns[i], l.recentChanges(), l.joinsBatch(i, subject, true)
	v := b.meter.Sub(l.now, subject)
	switch {
	case v.Refused():
		if joins {
			l.t.Fatal("rejected although it belongs to a counted change")
		}
		if before < l.rule.Value {
			l.t.Fatalf("refused with %d of %d: %+v", before, l.rule.Value, v)
		}
		if v.RetryAfter <= 0 || v.RetryAfter > limit.ChangesPeriod {
			l.t.Fatalf("retry after %v", v.RetryAfter)
		}
		saved := l.now
		l.now = saved.Add(v.RetryAfter - 1)
		early := l.recentChanges()
		l.now = saved.Add(v.RetryAfter)
		if late := l.recentChanges(); early < l.rule.Value || late >= l.rule.Value {
			l.t.Fatalf("retry after %v is wrong: %d count just before, %d then", v.RetryAfter, early, late)
		}
		l.now = saved
		return
	case !v.Free:
		if before >= l.rule.Value && !joins {
			l.t.Fatalf("allowed with %d of %d", before, l.rule.Value)
		}
		l.count(i, subject, true)
		l.netSubs[subject]++
	}
	b.subjects = append(b.subjects, subject)
}

// joinsBatch reports whether the operation belongs to the connection's latest change.
func (l *simulation) joinsBatch(i int, subject string, sub bool) bool {
	last := l.last[batchKey(i, subject)]
	return last != nil && l.now.Sub(last.at) < limit.BatchPeriod && last.size < limit.MaxBatchSize && !(sub && last.overLimit)
}

func (l *simulation) count(i int, subject string, sub bool) {
	if l.joinsBatch(i, subject, sub) {
		l.last[batchKey(i, subject)].size++
		return
	}
	l.last[batchKey(i, subject)] = &batch{l.now, 1, l.recentChanges() >= l.rule.Value}
	l.counted = append(l.counted, l.now)
}

func batchKey(conn int, subject string) string {
	return fmt.Sprint(conn, subject[:len("status.c0")])
}

// unsub removes the connection's first subscription. UNSUB is never rejected.
func (l *simulation) unsub(i int) {
	if b := l.conns[i]; b != nil && len(b.subjects) > 0 {
		b.meter.Unsub(l.now, b.subjects[0])
		l.count(i, b.subjects[0], false)
		l.netSubs[b.subjects[0]]--
		b.subjects = slices.Delete(b.subjects, 0, 1)
	}
}

func (l *simulation) reconnect(i int) {
	if b := l.conns[i]; b != nil {
		b.meter.Close(l.now, b.subjects)
		l.conns[i] = nil
		maps.DeleteFunc(l.last, func(of string, _ *batch) bool { return strings.HasPrefix(of, fmt.Sprint(i)) })
	}
}

// checkInvariants checks the invariants documented in restore.go.
func (l *simulation) checkInvariants(observer *limit.ChangeMeter) {
	held, bySubject := 0, map[string]int{}
	for _, b := range l.conns {
		if b == nil {
			continue
		}
		held += len(b.subjects)
		for _, s := range b.subjects {
			bySubject[s]++
		}
	}
	for s, n := range bySubject {
		if n > l.netSubs[s] {
			l.t.Fatalf("%s is held %d times, but was counted %d times", s, n, l.netSubs[s])
		}
	}
	free := observer.Restorable(l.now)
	if free == 0 {
		l.peak = held
	}
	l.peak = max(l.peak, held)
	if held+free > l.peak {
		l.t.Fatalf("%d held and %d restorable, but the peak was %d", held, free, l.peak)
	}
	if used := observer.Usage(l.now).Used; used != min(l.recentChanges(), l.rule.Value) {
		l.t.Fatalf("%d are counted, want %d", used, l.recentChanges())
	}
}
