package cache_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("dial 10.0.0.7: connection refused")

// fakeSource is an in-memory external directory.
type fakeSource struct {
	mu      sync.Mutex
	lookups int
	rows    map[directory.Query]directory.Reply
	err     error
	latency time.Duration
}

func newFakeSource() *fakeSource { return &fakeSource{rows: map[directory.Query]directory.Reply{}} }

func (s *fakeSource) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	s.mu.Lock()
	s.lookups++
	a, err, latency := s.rows[q], s.err, s.latency
	s.mu.Unlock()
	select {
	case <-time.After(latency):
		return a, err
	case <-ctx.Done():
		return directory.Reply{}, ctx.Err()
	}
}

func (s *fakeSource) OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error) {
	return nil, s.err
}

func (s *fakeSource) set(change func(*fakeSource)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

func (s *fakeSource) put(q directory.Query, a directory.Reply) {
	s.set(func(s *fakeSource) { s.rows[q] = a })
}

// wantLookups checks the number of lookups since its last call.
func (s *fakeSource) wantLookups(t *testing.T, want int) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lookups != want {
		t.Errorf("got %d lookups, want %d", s.lookups, want)
	}
	s.lookups = 0
}

var (
	c1      = directory.Query{Conversation: "c1"}
	aliceC1 = directory.Query{Conversation: "c1", User: "alice"}
	bobC1   = directory.Query{Conversation: "c1", User: "bob"}
	aliceC2 = directory.Query{Conversation: "c2", User: "alice"}
)

// withCache runs the test with a fake clock and a source in which alice can access c1 and c2,
// and bob c1.
func withCache(t *testing.T, opts cache.Options, test func(*testing.T, *fakeSource, *cache.Directory)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newFakeSource()
		for _, q := range []directory.Query{c1, aliceC1, bobC1, aliceC2} {
			s.put(q, directory.Reply{OK: true})
		}
		d, err := cache.New(s, opts)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := d.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		test(t, s, d)
	})
}

func wantAdmits(t *testing.T, d *cache.Directory, q directory.Query, want bool) {
	t.Helper()
	got, err := d.Admits(t.Context(), q.Conversation, q.User)
	if err != nil || got != want {
		t.Errorf("Admits %v is %v, %v, want %v", q, got, err, want)
	}
}

func wantUnavailable(t *testing.T, d *cache.Directory, q directory.Query) {
	t.Helper()
	if got, err := d.Admits(t.Context(), q.Conversation, q.User); got || !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("Admits %v = %v, %v, want ErrUnavailable", q, got, err)
	}
}

func TestPositiveReplyIsCachedUntilChange(t *testing.T) {
	for name, change := range map[string]directory.Change{
		"conversation change": {Conversation: "c1"}, "user change": {User: "alice"}, "of everything": {},
	} {
		t.Run(name, func(t *testing.T) {
			withCache(t, cache.Options{Positive: time.Minute}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
				for range 3 {
					wantAdmits(t, d, aliceC1, true)
					time.Sleep(20 * time.Second)
				}
				s.wantLookups(t, 1)
				wantAdmits(t, d, aliceC1, true) // the entry has expired after a minute
				s.wantLookups(t, 1)
				s.put(aliceC1, directory.Reply{})
				d.Changed(change)
				wantAdmits(t, d, aliceC1, false)
			})
		})
	}
}

func TestChangeKeepsUnrelatedEntries(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		for _, q := range []directory.Query{aliceC1, bobC1, aliceC2} {
			wantAdmits(t, d, q, true)
		}
		s.wantLookups(t, 3)
		d.Changed(directory.Change{Conversation: "c1"})
		wantAdmits(t, d, aliceC2, true)
		s.wantLookups(t, 0)
		wantAdmits(t, d, aliceC1, true)
		wantAdmits(t, d, bobC1, true)
		s.wantLookups(t, 2)
		d.Changed(directory.Change{User: "bob"})
		wantAdmits(t, d, aliceC1, true)
		s.wantLookups(t, 0)
		wantAdmits(t, d, bobC1, true)
		s.wantLookups(t, 1)
	})
}

func TestSourceTTLOnlyShortensCaching(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{0: 5 * time.Second, 2 * time.Second: 2 * time.Second, 10 * time.Minute: 5 * time.Second} {
		withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
			s.put(aliceC1, directory.Reply{OK: true, TTL: ttl})
			wantAdmits(t, d, aliceC1, true)
			s.put(aliceC1, directory.Reply{})
			time.Sleep(want - time.Millisecond)
			wantAdmits(t, d, aliceC1, true)
			time.Sleep(time.Millisecond)
			wantAdmits(t, d, aliceC1, false)
		})
	}
}

func TestLookupDoesNotJoinExpiredRequest(t *testing.T) {
	withCache(t, cache.Options{Timeout: time.Minute}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		s.set(func(s *fakeSource) { s.latency = 20 * time.Second })
		var before sync.WaitGroup
		before.Go(func() { wantAdmits(t, d, aliceC1, true) })
		time.Sleep(time.Second)
		s.put(aliceC1, directory.Reply{})
		time.Sleep(10 * time.Second)
		wantAdmits(t, d, aliceC1, false)
		before.Wait()
	})
}

func TestPublishingDoesNotWaitForHangingSource(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		if _, err := d.Categories(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		s.set(func(s *fakeSource) { s.latency = time.Hour })
		time.Sleep(time.Minute)
		begin := time.Now()
		for range 30 {
			if !d.Remembers("c1") {
				t.Fatal("a status would wait for a lookup")
			}
			if _, err := d.Categories(t.Context(), "c1"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if waited := time.Since(begin) - 30*time.Second; waited != 0 {
			t.Errorf("waited for %v", waited)
		}
	})
}

func TestNegativeEntryExpires(t *testing.T) {
	withCache(t, cache.Options{Negative: time.Second}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		mallory := directory.Query{Conversation: "c1", User: "mallory"}
		wantAdmits(t, d, mallory, false)
		s.put(mallory, directory.Reply{OK: true})
		wantAdmits(t, d, mallory, false)
		s.wantLookups(t, 1)
		time.Sleep(time.Second)
		wantAdmits(t, d, mallory, true)
		s.wantLookups(t, 1)
	})
}

// Denied lookups must neither exhaust memory nor evict positive entries.
func TestCacheLimitsNegativeEntries(t *testing.T) {
	withCache(t, cache.Options{MaxNegatives: 10, MaxAnswers: 10}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		wantAdmits(t, d, aliceC1, true)
		lookUpMany := func() {
			for i := range 1000 {
				wantAdmits(t, d, directory.Query{Conversation: status.ConversationID(fmt.Sprintf("x%d", i)), User: "mallory"}, false)
			}
		}
		lookUpMany()
		s.wantLookups(t, 1001)
		wantAdmits(t, d, aliceC1, true)
		s.wantLookups(t, 0)
		lookUpMany()
		if s.lookups < 990 {
			t.Errorf("more than ten entries are cached: %d lookups", s.lookups)
		}
	})
}

func TestConcurrentLookupsShareOneRequest(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		s.set(func(s *fakeSource) { s.latency = time.Second })
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() { wantAdmits(t, d, aliceC1, true) })
		}
		wg.Wait()
		s.wantLookups(t, 1)
	})
}

// A reply to a request sent before a change may be outdated, even if it arrives after the
// change.
func TestReplyInFlightDuringChangeIsNotCached(t *testing.T) {
	withCache(t, cache.Options{Negative: time.Minute}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		s.set(func(s *fakeSource) { s.latency = time.Second })
		var before sync.WaitGroup
		before.Go(func() { wantAdmits(t, d, aliceC1, true) })
		synctest.Wait() // the lookup is in flight
		s.put(aliceC1, directory.Reply{})
		d.Changed(directory.Change{Conversation: "c1"})
		wantAdmits(t, d, aliceC1, false)
		before.Wait()
		wantAdmits(t, d, aliceC1, false)
		s.wantLookups(t, 2)
	})
}

func TestUnrelatedChangeKeepsInFlightReply(t *testing.T) {
	for _, c := range []struct {
		change  directory.Change
		lookups int // 2 if the in-flight reply was discarded
	}{
		{directory.Change{}, 2},
		{directory.Change{Conversation: "c1"}, 2},
		{directory.Change{User: "alice"}, 2},
		{directory.Change{Conversation: "c2", User: "alice"}, 2},
		{directory.Change{Conversation: "c2"}, 1},
		{directory.Change{User: "bob"}, 1},
	} {
		withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
			s.set(func(s *fakeSource) { s.latency = time.Second })
			go func() { _, _ = d.Admits(t.Context(), "c1", "alice") }()
			synctest.Wait()
			d.Changed(c.change)
			time.Sleep(2 * time.Second)
			wantAdmits(t, d, aliceC1, true)
			s.wantLookups(t, c.lookups)
		})
	}
}

func TestCacheLimitsPositiveEntries(t *testing.T) {
	withCache(t, cache.Options{MaxAnswers: 2}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		for range 2 { // the second round hits the cache
			wantAdmits(t, d, aliceC1, true)
			wantAdmits(t, d, bobC1, true)
		}
		s.wantLookups(t, 2)
		wantAdmits(t, d, aliceC2, true) // evicts an entry
		s.wantLookups(t, 1)
		wantAdmits(t, d, aliceC1, true)
		wantAdmits(t, d, bobC1, true)
		if s.lookups == 0 {
			t.Error("three entries are cached, want 2")
		}
	})
}

func TestOfUserErrorsAreTransientExceptErrExternal(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		for _, c := range []struct {
			err       error
			transient bool
		}{{nil, false}, {errDown, true}, {directory.ErrExternal, false}} {
			s.set(func(s *fakeSource) { s.err = c.err })
			if _, err := d.OfUser(t.Context(), "alice", 10); !errors.Is(err, c.err) || errors.Is(err, directory.ErrUnavailable) != c.transient {
				t.Errorf("%v was reported as %v", c.err, err)
			}
		}
	})
}

func TestOnChangeRunsAfterInvalidation(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		calls := 0
		d.OnChange(func(c directory.Change) {
			calls++
			wantAdmits(t, d, aliceC1, false)
		})
		wantAdmits(t, d, aliceC1, true)
		s.put(aliceC1, directory.Reply{})
		d.Changed(directory.Change{User: "alice"})
		if calls != 1 {
			t.Errorf("got %d", calls)
		}
	})
}

func TestSourceFailureReturnsErrUnavailable(t *testing.T) {
	withCache(t, cache.Options{Positive: time.Second}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		wantAdmits(t, d, aliceC1, true)
		time.Sleep(time.Second)
		s.set(func(s *fakeSource) { s.err = errDown })
		wantUnavailable(t, d, aliceC1)
		wantUnavailable(t, d, aliceC2)
		s.set(func(s *fakeSource) { s.err = nil })
		wantAdmits(t, d, aliceC1, true)
	})
}

func TestExpiredEntryIsServedWhileSourceFails(t *testing.T) {
	withCache(t, cache.Options{LastGood: time.Minute}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		wantAdmits(t, d, aliceC1, true)
		wantAdmits(t, d, bobC1, true)
		s.set(func(s *fakeSource) { s.err = errDown })
		d.Changed(directory.Change{}) // changes may have been missed
		wantAdmits(t, d, aliceC1, true)
		wantUnavailable(t, d, aliceC2) // never cached
		d.Changed(directory.Change{User: "bob"})
		wantUnavailable(t, d, bobC1) // invalidated by the change
		time.Sleep(time.Minute)
		wantUnavailable(t, d, aliceC1)
	})
}

func TestSlowSourceTimesOut(t *testing.T) {
	withCache(t, cache.Options{Timeout: time.Second}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		s.set(func(s *fakeSource) { s.latency = time.Hour })
		begin := time.Now()
		wantUnavailable(t, d, aliceC1)
		if took := time.Since(begin); took != time.Second {
			t.Errorf("it took %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		begin = time.Now()
		if _, err := d.Admits(ctx, "c1", "alice"); !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != 100*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(begin))
		}
	})
}

// Publishing to a recently seen conversation must not wait for the source.
func TestCategoriesServesStaleWhileRefreshing(t *testing.T) {
	withCache(t, cache.Options{Positive: time.Second, Known: time.Hour}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		categories := func() []status.Category {
			t.Helper()
			all, err := d.Categories(t.Context(), "c1")
			if err != nil {
				t.Fatal(err)
			}
			return all
		}
		if d.Remembers("c1") {
			t.Error("cached before the first lookup")
		}
		categories()
		time.Sleep(time.Second)
		s.set(func(s *fakeSource) { s.latency = time.Second })
		s.put(c1, directory.Reply{OK: true, Categories: []status.Category{"render", "engine", "render"}})
		begin := time.Now()
		if !d.Remembers("c1") || !slices.Equal(categories(), status.DefaultCategories()) || time.Since(begin) != 0 {
			t.Errorf("it took %v", time.Since(begin))
		}
		time.Sleep(1500 * time.Millisecond)
		if want := append(status.DefaultCategories(), "render"); !slices.Equal(categories(), want) {
			t.Errorf("got %v, want %v", categories(), want)
		}
		s.set(func(s *fakeSource) { s.err = errDown })
		time.Sleep(time.Hour)
		if _, err := d.Categories(t.Context(), "c1"); d.Remembers("c1") || !errors.Is(err, directory.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDeletedConversationIsNotFoundImmediately(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		if _, err := d.Categories(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		s.put(c1, directory.Reply{})
		d.Changed(directory.Change{Conversation: "c1"})
		if _, err := d.Categories(t.Context(), "c1"); !errors.Is(err, directory.ErrNotFound) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAcceptUnknownDoesNotGrantAccess(t *testing.T) {
	withCache(t, cache.Options{AcceptUnknown: true}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		for _, down := range []error{nil, errDown} {
			s.set(func(s *fakeSource) { s.err = down })
			if all, err := d.Categories(t.Context(), "nope"); err != nil || !slices.Equal(all, status.DefaultCategories()) {
				t.Errorf("got %v, %v", all, err)
			}
			time.Sleep(time.Minute)
		}
		wantUnavailable(t, d, directory.Query{Conversation: "nope", User: "alice"}) // AcceptUnknown does not apply to access checks
	})
}

func TestInvalidCategoriesAreRejected(t *testing.T) {
	many := make([]status.Category, directory.MaxCustomCategories+1)
	for i := range many {
		many[i] = status.Category(fmt.Sprintf("c%d", i))
	}
	for name, categories := range map[string][]status.Category{"a bad name": {"Render!"}, "too many": many} {
		t.Run(name, func(t *testing.T) {
			withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
				s.put(c1, directory.Reply{OK: true, Categories: categories})
				if all, err := d.Categories(t.Context(), "c1"); !errors.Is(err, directory.ErrUnavailable) {
					t.Errorf("got %v, %v", all, err)
				}
			})
		})
	}
}

func TestAdmitsRejectsEmptyUser(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		wantAdmits(t, d, c1, false) // even though the existence query for c1 succeeds
		s.wantLookups(t, 0)
	})
}

func TestNoLookupsAfterStop(t *testing.T) {
	withCache(t, cache.Options{}, func(t *testing.T, s *fakeSource, d *cache.Directory) {
		if err := d.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantUnavailable(t, d, aliceC1)
		s.wantLookups(t, 0)
	})
}

func TestNewValidatesOptions(t *testing.T) {
	for _, o := range []cache.Options{{Positive: -1}, {MaxNegatives: -1}} {
		if _, err := cache.New(newFakeSource(), o); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
}
