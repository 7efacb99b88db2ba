package audit_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// memorySink collects records, or fails writes with err.
type memorySink struct {
	mu      sync.Mutex
	records []audit.Record
	err     error
}

func (s *memorySink) write(r audit.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	s.records = append(s.records, r)
	return nil
}

func (s *memorySink) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// take returns the records since the last call.
func (s *memorySink) take() []audit.Record {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.records = nil }()
	return s.records
}

// withFakeClock runs do with a started Recorder in a synctest bubble.
func withFakeClock(t *testing.T, opts audit.Options, do func(*testing.T, *audit.Recorder, *memorySink)) {
	synctest.Test(t, func(t *testing.T) {
		s := &memorySink{}
		r := audit.NewWithWriter(s.write, opts)
		if err := r.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		do(t, r, s)
		_ = r.Stop(context.Background())
	})
}

var refusalEvent = audit.Event{
	Kind: audit.KindRefused, User: "alice", Address: "192.0.2.7", Conversation: "c1",
	Subject: "status.c1.engine", Reason: `conversation "c1" is not found or not yours`, Session: 7,
}

func TestEqualEventsAreAggregatedWithinWindow(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		begin := time.Now()
		for range 5 {
			r.Record(refusalEvent)
			time.Sleep(100 * time.Millisecond)
		}
		if got := s.take(); len(got) != 0 {
			t.Fatalf("before the window has ended: %+v", got)
		}
		time.Sleep(time.Second)
		got := s.take()
		if len(got) != 1 {
			t.Fatalf("got %d records, want 1: %+v", len(got), got)
		}
		want := audit.Record{
			Time: begin, Until: begin.Add(400 * time.Millisecond), Kind: audit.KindRefused, Count: 5,
			User: "alice", Address: "192.0.2.7", Conversation: "c1", Subject: "status.c1.engine",
			Reason: refusalEvent.Reason, Session: 7,
		}
		if !got[0].Time.Equal(want.Time) || !got[0].Until.Equal(want.Until) {
			t.Errorf("got %v to %v, want %v to %v", got[0].Time, got[0].Until, want.Time, want.Until)
		}
		want.Time, want.Until = got[0].Time, got[0].Until
		if !reflect.DeepEqual(got[0], want) {
			t.Errorf("got  %+v\nwant %+v", got[0], want)
		}
	})
}

func TestSingleEventIsWrittenAfterWindow(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		r.Record(refusalEvent)
		time.Sleep(time.Second)
		got := s.take()
		if len(got) != 1 || got[0].Count != 1 || !got[0].Until.IsZero() {
			t.Fatalf("got %+v", got)
		}
		time.Sleep(time.Hour)
		if got := s.take(); len(got) != 0 {
			t.Errorf("later: %+v", got)
		}
	})
}

func TestAggregationKeyFields(t *testing.T) {
	cases := []struct {
		name    string
		change  func(*audit.Event)
		records int
	}{
		{"nothing", func(*audit.Event) {}, 1},
		{"the session", func(e *audit.Event) { e.Session = 8 }, 1},
		{"the time", func(e *audit.Event) { e.Time = time.Now().Add(-time.Second) }, 1},
		{"the kind", func(e *audit.Event) { e.Kind = audit.KindDenied }, 2},
		{"the user", func(e *audit.Event) { e.User = "bob" }, 2},
		{"the address", func(e *audit.Event) { e.Address = "192.0.2.8" }, 2},
		{"IPv4-mapped form of the address", func(e *audit.Event) { e.Address = "::ffff:192.0.2.7" }, 1},
		{"the origin", func(e *audit.Event) { e.Origin = "https://evil.example" }, 1},
		{"the conversation", func(e *audit.Event) { e.Conversation = "c2" }, 2},
		{"the subject", func(e *audit.Event) { e.Subject = "status.c1.tool" }, 2},
		{"the reason", func(e *audit.Event) { e.Reason = "something else" }, 2},
		{"the code", func(e *audit.Event) { e.Code = 1008 }, 2},
		{"the actor", func(e *audit.Event) { e.Actor = "operator" }, 2},
		{"the limit", func(e *audit.Event) { e.Limit = "categories" }, 2},
		{"dry run", func(e *audit.Event) { e.DryRun = true }, 2},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
				other := refusalEvent
				c.change(&other)
				r.Record(refusalEvent)
				r.Record(other)
				time.Sleep(time.Second)
				if got := s.take(); len(got) != c.records || totalCount(got) != 2 {
					t.Errorf("got %d records, want %d: %+v", len(got), c.records, got)
				}
			})
		})
	}
}

func TestLimitEventsAggregateRegardlessOfReason(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		for wait := range 3 {
			e := refusalEvent
			e.Kind, e.Limit, e.Reason = audit.KindLimited, "subscription_changes", fmt.Sprintf("wait %d seconds", 9-wait)
			r.Record(e)
		}
		time.Sleep(time.Second)
		if got := s.take(); len(got) != 1 || got[0].Count != 3 || got[0].Reason != "wait 9 seconds" {
			t.Errorf("got %+v", got)
		}
	})
}

func TestAggregatedRecordOmitsMixedSessions(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		other := refusalEvent
		other.Session = 8
		r.Record(refusalEvent)
		r.Record(other)
		time.Sleep(time.Second)
		if got := s.take(); len(got) != 1 || got[0].Session != 0 {
			t.Errorf("got %+v", got)
		}
	})
}

// The window doubles from one second up to one minute.
func TestWindowGrowsWhileEventsContinue(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		const events = 10 * 60 * 10
		for range events {
			r.Record(refusalEvent)
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		got := s.take()
		if len(got) < 12 || len(got) > 16 { // 1+2+4+8+16+32 s, then 9 minutes
			t.Errorf("%d records", len(got))
		}
		if n := totalCount(got); n != events {
			t.Errorf("records count %d events, want %d", n, events)
		}
		for i := 1; i < len(got); i++ {
			if got[i].Time.Before(got[i-1].Until) {
				t.Errorf("record %d overlaps the previous record", i)
			}
		}
	})
}

func TestContinuousEventsWriteOneRecordPerMinute(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		const events = 24 * 60 * 60
		for range events {
			r.Record(refusalEvent)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		got := s.take()
		if len(got) < 1440 || len(got) > 1460 || totalCount(got) != events {
			t.Errorf("%d records of %d events", len(got), totalCount(got))
		}
	})
}

func TestWindowResetsAfterIdlePeriod(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		for range 100 {
			r.Record(refusalEvent)
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(3 * time.Minute)
		s.take()
		r.Record(refusalEvent)
		time.Sleep(time.Second)
		if got := s.take(); len(got) != 1 {
			t.Errorf("%d records within a second", len(got))
		}
	})
}

// A source of many distinct events gets its quota of records and then one overflow record.
func TestEventsOverQuotaGoToOverflowRecord(t *testing.T) {
	for _, tt := range []struct {
		name      string
		user      status.UserID
		address   func(i int) string
		addresses int
	}{
		{"a user from one address", "alice", func(int) string { return "192.0.2.7" }, 0},
		{"a user from many networks", "alice", func(i int) string { return fmt.Sprintf("2001:db8:0:%x::1", i) }, audit.MaxAddresses},
		{"an unauthenticated client from one address", "", func(int) string { return "192.0.2.7" }, 0},
		{"an unauthenticated client from many addresses in one network", "", func(i int) string { return fmt.Sprintf("2001:db8::%x", i) }, audit.MaxAddresses},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withFakeClock(t, audit.Options{Quota: audit.Quota{Records: 4, Every: time.Minute}}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
				kinds := []audit.Kind{audit.KindRefused, audit.KindDenied}
				for i := range 100 {
					e := refusalEvent
					e.Kind, e.User, e.Address, e.Subject = kinds[i%2], tt.user, tt.address(i), fmt.Sprintf("status.c%d.engine", i)
					r.Record(e)
				}
				others := refusalEvent
				others.User, others.Address = "", "198.51.100.7"
				r.Record(others)
				time.Sleep(time.Second)
				got := s.take()
				if len(got) != 6 || totalCount(got) != 101 {
					t.Fatalf("%d records of %d events: %+v", len(got), totalCount(got), got)
				}
				overflows := overflowRecords(got)
				if len(overflows) != 1 {
					t.Fatalf("sums: %+v", overflows)
				}
				sum := overflows[0]
				if sum.Count != 96 || sum.User != tt.user || sum.Address != tt.address(4) || sum.Addresses != tt.addresses ||
					sum.Subject != "" || sum.Limit != "" || !maps.Equal(sum.Of, map[audit.Kind]int{"refused": 48, "denied": 48}) {
					t.Errorf("summed up: %+v", sum)
				}
				time.Sleep(2 * time.Minute)
				r.Record(refusalEvent)
				time.Sleep(time.Second)
				if got := s.take(); len(got) != 1 || got[0].Kind != audit.KindRefused {
					t.Errorf("later: %+v", got)
				}
			})
		})
	}
}

func overflowRecords(records []audit.Record) (overflows []audit.Record) {
	for _, r := range records {
		if r.Kind == audit.KindOverflow {
			overflows = append(overflows, r)
		}
	}
	return overflows
}

// 6,000 addresses in the same /64 count as one source.
func TestEventsAreAggregatedPerNetwork(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		for i := range 6000 {
			r.Record(audit.Event{
				Kind: audit.KindDenied, Address: fmt.Sprintf("2001:db8::%x", i+1), Session: uint64(i),
				Origin: fmt.Sprintf("https://%d.evil.example", i), Reason: "this origin is not allowed", Code: 403,
			})
		}
		r.Record(audit.Event{Kind: audit.KindDenied, Address: "2001:db8:0:1::1", Reason: "this origin is not allowed", Code: 403})
		r.Record(audit.Event{Kind: audit.KindDenied, Address: "::ffff:192.0.2.7", Reason: "this origin is not allowed", Code: 403})
		r.Record(audit.Event{Kind: audit.KindDenied, Address: "192.0.2.7", Reason: "this origin is not allowed", Code: 403})
		time.Sleep(time.Second)
		got := s.take()
		if len(got) != 3 || totalCount(got) != 6003 {
			t.Fatalf("%d records of %d events: %+v", len(got), totalCount(got), got)
		}
		first := got[slices.IndexFunc(got, func(r audit.Record) bool { return r.Count == 6000 })]
		if first.Address != "2001:db8::1" || first.Addresses != audit.MaxAddresses || first.Origin != "https://0.evil.example" || first.Session != 0 {
			t.Errorf("got %+v", first)
		}
	})
}

func TestRecordCountsDistinctAddresses(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		for range 2 {
			for _, address := range []string{"2001:db8::1", "2001:db8::2", "2001:db8::1", "2001:db8::3"} {
				r.Record(audit.Event{Kind: audit.KindDenied, Address: address})
			}
			time.Sleep(2 * time.Second)
			if got := s.take(); len(got) != 1 || got[0].Addresses != 3 || got[0].Count != 4 {
				t.Errorf("got %+v", got)
			}
		}
	})
}

func TestFullTableCountsEventsAsOverflow(t *testing.T) {
	withFakeClock(t, audit.Options{MaxOpen: 10}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		for i := range 1000 {
			r.Record(audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i), Reason: "token expired"})
		}
		if st := r.Stats(); st.Recorded != 1000 || st.Overflowed != 990 || st.Open != 10 {
			t.Errorf("stats %+v", st)
		}
		time.Sleep(time.Second)
		got := s.take()
		if len(got) != 11 || totalCount(got) != 1000 {
			t.Fatalf("%d records of %d events", len(got), totalCount(got))
		}
		if overflows := overflowRecords(got); len(overflows) != 1 || overflows[0].Count != 990 || overflows[0].Of["denied"] != 990 || overflows[0].Limit != "records_of_strangers" ||
			overflows[0].User != "" || overflows[0].Address != "" || overflows[0].Reason == "" {
			t.Errorf("overflow: %+v", overflows)
		}
		time.Sleep(time.Minute)
		r.Record(refusalEvent)
		time.Sleep(time.Second)
		if got := s.take(); len(got) != 1 || got[0].Kind != audit.KindRefused {
			t.Errorf("after the table has emptied: %+v", got)
		}
	})
}

// Unauthenticated clients and users have separate byte budgets. Exhausting one does not affect
// the other, and every event is still counted.
func TestAnonymousAndUserBudgetsAreSeparate(t *testing.T) {
	anonymous := func(i int) audit.Event {
		return audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i), Reason: "token expired"}
	}
	user := func(i int) audit.Event {
		e := refusalEvent
		e.User = status.UserID(fmt.Sprint("user", i))
		return e
	}
	for _, tt := range []struct {
		limit        string
		noisy, quiet func(i int) audit.Event
	}{
		{"records_of_strangers", anonymous, user},
		{"records_of_users", user, anonymous},
	} {
		t.Run(tt.limit, func(t *testing.T) {
			budget := audit.Budget{Burst: 64 << 10, PerSecond: 40}
			withFakeClock(t, audit.Options{Anonymous: budget, Users: budget}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
				const hours, quietEvents = 2, 20
				noise := 0
				for second := range hours * 3600 {
					for range 10 { // each from a different network or user
						noise++
						r.Record(tt.noisy(noise))
					}
					if second%300 == 299 && second/300 < quietEvents {
						r.Record(tt.quiet(second))
					}
					time.Sleep(time.Second)
				}
				time.Sleep(time.Minute)
				records := s.take()
				overflows := overflowRecords(records)
				written, quietRecords := 0, 0
				for _, rec := range records {
					text, err := json.Marshal(rec)
					if err != nil {
						t.Fatal(err)
					}
					switch rec.Kind {
					case tt.noisy(0).Kind:
						written += len(text)
					case tt.quiet(0).Kind:
						quietRecords++
					}
				}
				if n := totalCount(records); n != noise+quietEvents || quietRecords != quietEvents {
					t.Errorf("records count %d events, want %d; got %d quiet records, want %d", n, noise+quietEvents, quietRecords, quietEvents)
				}
				if maxBytes := budget.Burst + hours*3600*40; written > maxBytes || written < maxBytes/4 {
					t.Errorf("flood wrote %d bytes, limit %d", written, maxBytes)
				}
				if len(overflows) > hours*60+10 {
					t.Errorf("%d overflow records in %d hours", len(overflows), hours)
				}
				for _, sum := range overflows {
					if sum.Limit != tt.limit || sum.Of[tt.noisy(0).Kind] != sum.Count || sum.User != "" || sum.Address != "" {
						t.Errorf("a sum: %+v", sum)
					}
				}
			})
		})
	}
}

func TestEventsAggregateDuringStreamOutage(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		s.fail(errors.New("no answer"))
		for range 600 {
			r.Record(refusalEvent)
			time.Sleep(100 * time.Millisecond)
		}
		if st := r.Stats(); st.Retries == 0 || st.Written != 0 {
			t.Errorf("stats %+v", st)
		}
		s.fail(nil)
		time.Sleep(time.Minute)
		got := s.take()
		if len(got) != 2 || totalCount(got) != 600 {
			t.Errorf("%d records of %d events: %+v", len(got), totalCount(got), got)
		}
	})
}

func TestStopWritesPendingRecords(t *testing.T) {
	withFakeClock(t, audit.Options{}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		begin := time.Now()
		r.Record(refusalEvent)
		r.Record(audit.Event{Kind: audit.KindClosed, User: "bob"})
		if err := r.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begin); took > 0 {
			t.Errorf("it took %v", took)
		}
		if got := s.take(); len(got) != 2 {
			t.Errorf("got %+v", got)
		}
		r.Record(refusalEvent)
		if st := r.Stats(); st.Recorded != 3 || st.Written != 2 || st.Lost != 1 || st.Open != 0 {
			t.Errorf("stats %+v", st)
		}
		if err := r.Stop(t.Context()); err != nil {
			t.Errorf("second Stop: %v", err)
		}
	})
}

func TestStopTimesOutAndReportsLostEvents(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	withFakeClock(t, audit.Options{FlushTimeout: 3 * time.Second, Logger: logger}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		s.fail(errors.New("no answer"))
		r.Record(refusalEvent)
		time.Sleep(10 * time.Second) // the write is now being retried
		r.Record(refusalEvent)
		r.Record(audit.Event{Kind: audit.KindClosed, User: "bob"})
		begin := time.Now()
		err := r.Stop(t.Context())
		if err == nil || err.Error() != "audit: 3 events and 0 administrative actions could not be written" {
			t.Errorf("error %v", err)
		}
		if took := time.Since(begin); took != 3*time.Second {
			t.Errorf("it took %v", took)
		}
		if st := r.Stats(); st.Lost != 3 || st.Open != 0 {
			t.Errorf("stats %+v", st)
		}
	})
	if n := strings.Count(log.String(), "a security event could not be written"); n != 3 || !strings.Contains(log.String(), "subject=status.c1.engine") {
		t.Errorf("logged %d lost events, want 3:\n%s", n, log.String())
	}
}

func TestLifecycle(t *testing.T) {
	t.Run("Stop without Start reports lost events", func(t *testing.T) {
		r := audit.NewWithWriter((&memorySink{}).write, audit.Options{})
		r.Record(refusalEvent)
		if err := r.Stop(t.Context()); err == nil {
			t.Error("no error")
		}
		if err := r.Start(t.Context()); !errors.Is(err, audit.ErrStarted) {
			t.Errorf("start after stop: %v", err)
		}
	})
	t.Run("Stop without Start or events succeeds", func(t *testing.T) {
		r := audit.NewWithWriter((&memorySink{}).write, audit.Options{})
		for range 2 {
			if err := r.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
	t.Run("nil Recorder accepts events", func(*testing.T) {
		var r *audit.Recorder
		r.Record(refusalEvent)
	})
	t.Run("events recorded before Start are written", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &memorySink{}
			r := audit.NewWithWriter(s.write, audit.Options{})
			r.Record(refusalEvent)
			time.Sleep(time.Minute)
			if err := r.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := s.take(); len(got) != 1 {
				t.Errorf("got %+v", got)
			}
			if err := r.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		})
	})
}

func TestOptionsValidate(t *testing.T) {
	t.Parallel()
	for _, o := range []audit.Options{
		{Window: time.Millisecond}, {Window: -1}, {Window: time.Second, MaxWindow: time.Millisecond},
		{MaxOpen: -1}, {MaxActionBytes: -1}, {Quota: audit.Quota{Records: -1}}, {Quota: audit.Quota{Every: -1}},
		{Anonymous: audit.Budget{Burst: -1}}, {Users: audit.Budget{PerSecond: -0.5}}, {WriteTimeout: -1}, {RetryWait: -1}, {FlushTimeout: -1},
	} {
		if err := o.Validate(); err == nil {
			t.Errorf("Validate accepted %+v", o)
		}
	}
	for _, o := range []audit.Options{{}, audit.DefaultOptions(), {Window: time.Hour}} {
		if err := o.Validate(); err != nil {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// addressInNetwork returns an address in a distinct /64 for each i.
func addressInNetwork(i int) string { return fmt.Sprintf("2001:db8:%x:%x::1", i>>16, i&0xffff) }

func totalCount(records []audit.Record) (n int) {
	for _, r := range records {
		n += r.Count
	}
	return n
}
