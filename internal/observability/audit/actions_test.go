package audit_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// removalEvent is an administrative action, so duplicates are not aggregated.
var removalEvent = audit.Event{
	Kind: audit.KindMemberRemoved, Conversation: "c1", User: "bob", Actor: "operator", Reason: "member removed",
}

func TestActionsAreWrittenImmediatelyWithoutAggregation(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{Window: time.Hour, MaxWindow: time.Hour, Node: "n1"})
	const actions = 100
	for i := range actions {
		e := removalEvent
		e.Session = uint64(i / 2) // each event occurs twice
		r.Record(e)
	}
	subjects, texts := s.storedIn(t, engine.StreamAuditAdmin, actions) // written before any window ends
	for i, text := range texts {
		var rec audit.Record
		if err := json.Unmarshal([]byte(text), &rec); err != nil {
			t.Fatal(err)
		}
		if subjects[i] != "audit.admin.member_removed" || rec.Count != 1 || rec.Session != uint64(i/2) || rec.Actor != "operator" || rec.Node != "n1" || rec.Time.IsZero() {
			t.Errorf("record %d is %s on %s", i, text, subjects[i])
		}
	}
	if st := r.Stats(); st.Acts != (audit.ActionStats{Recorded: actions, Written: actions}) || st.Recorded != 0 {
		t.Errorf("stats %+v", st)
	}
	s.wantRecordsIn(t, engine.StreamAudit, 0)
}

func TestAnonymousFloodDoesNotAffectActions(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{MaxOpen: 100, Anonymous: audit.Budget{Burst: 8 << 10, PerSecond: 40}})
	const actions, noisePerAct = 40, 500
	var flood sync.WaitGroup
	for i := range actions {
		flood.Go(func() {
			for k := range noisePerAct {
				r.Record(audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i*noisePerAct + k), Reason: "token expired"})
			}
		})
		e := removalEvent
		e.User = status.UserID(fmt.Sprint("user", i))
		r.Record(e)
	}
	flood.Wait()
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, texts := s.storedIn(t, engine.StreamAuditAdmin, actions)
	for i, text := range texts {
		if !strings.Contains(text, fmt.Sprintf(`"count":1,"user":"user%d"`, i)) {
			t.Errorf("record %d is %s", i, text)
		}
	}
	st := r.Stats()
	if st.Records > 40 || st.Written != actions*noisePerAct || st.Lost != 0 {
		t.Errorf("flood stats: %+v", st)
	}
	s.wantRecordsIn(t, engine.StreamAudit, int(st.Records))
}

func TestActionsQueueInOrderDuringStreamOutage(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	withFakeClock(t, audit.Options{Logger: logger}, func(t *testing.T, r *audit.Recorder, s *memorySink) {
		s.fail(errors.New("no space left on device"))
		const actions = 1000
		for i := range actions {
			e := removalEvent
			e.Session = uint64(i)
			r.Record(e)
			time.Sleep(time.Second)
		}
		if st := r.Stats().Acts; st.Waiting != actions || st.Retries == 0 || st.Written != 0 {
			t.Errorf("stats %+v", st)
		}
		s.fail(nil)
		time.Sleep(time.Minute)
		got := s.take()
		if len(got) != actions {
			t.Fatalf("got %d records for %d actions", len(got), actions)
		}
		for i, rec := range got {
			if rec.Session != uint64(i) {
				t.Fatalf("record %d holds action %d", i, rec.Session)
			}
		}
		if gap := got[1].Time.Sub(got[0].Time); gap != time.Second {
			t.Errorf("gap between record times is %v, want 1s", gap)
		}
		if st := r.Stats().Acts; st.Waiting != 0 || st.Written != actions || st.Lost != 0 {
			t.Errorf("stats %+v", st)
		}
	})
	if n := strings.Count(log.String(), "AUDIT_ADMIN does not acknowledge"); n != 1 || !strings.Contains(log.String(), "no space left") {
		t.Errorf("the log:\n%s", log.String())
	}
}

// An import records one action per line, in a single burst.
func TestLargeImportWritesOneRecordPerLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &memorySink{}
		r := audit.NewWithWriter(func(rec audit.Record) error {
			time.Sleep(time.Millisecond) // far slower than the stream
			return s.write(rec)
		}, audit.Options{})
		if err := r.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		const lines = 10_000
		for i := range lines {
			r.Record(audit.Event{
				Kind: audit.KindConversationCreated, Conversation: status.ConversationID(fmt.Sprint("c", i)), User: "alice", Actor: "operator",
				Reason: "conversation imported: created, members: " + strings.Repeat("x", 400),
			})
		}
		time.Sleep(lines * time.Millisecond)
		if got := s.take(); len(got) != lines || got[lines-1].Conversation != "c9999" {
			t.Errorf("%d records", len(got))
		}
		if err := r.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestDroppedActionsAreLoggedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		handler := loglimit.New(slog.NewTextHandler(&log, nil), loglimit.Options{})
		s := &memorySink{err: errors.New("no space left on device")}
		r := audit.NewWithWriter(s.write, audit.Options{Logger: slog.New(handler), MaxActionBytes: 1000, FlushTimeout: time.Second})
		if err := r.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		const actions = 100
		for i := range actions {
			e := removalEvent
			e.Session = uint64(1000 + i)
			r.Record(e)
		}
		waiting := r.Stats().Acts.Waiting
		if st := r.Stats().Acts; waiting < 2 || waiting > 8 || int(st.Lost) != actions-waiting {
			t.Errorf("stats %+v", st)
		}
		err := r.Stop(t.Context())
		if err == nil || err.Error() != "audit: 0 events and 100 administrative actions could not be written" {
			t.Errorf("stop: %v", err)
		}
		r.Record(removalEvent)
		handler.Close()
		if n := strings.Count(log.String(), "failed to record an administrative action"); n != actions+1 {
			t.Errorf("logged %d lost actions, want %d", n, actions+1)
		}
		for _, want := range []string{
			`why="the queue for the stream AUDIT_ADMIN is full"`, `why="the stream AUDIT_ADMIN did not acknowledge in time"`,
			`why="the audit recorder has stopped"`, `\"kind\":\"member_removed\",\"count\":1,\"user\":\"bob\",\"conversation\":\"c1\"`,
		} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log has no %s", want)
			}
		}
	})
}

// A blocked AUDIT_ADMIN stream does not delay writes to AUDIT, and vice versa.
func TestActionsAndEventsDoNotBlockEachOther(t *testing.T) {
	for _, stuck := range []audit.Kind{audit.KindRefused, audit.KindMemberRemoved} {
		t.Run(string(stuck), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &memorySink{}
				r := audit.NewWithWriter(func(rec audit.Record) error {
					if rec.Kind == stuck {
						return errors.New("no answer")
					}
					return s.write(rec)
				}, audit.Options{FlushTimeout: time.Second})
				if err := r.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				r.Record(refusalEvent)
				r.Record(removalEvent)
				time.Sleep(10 * time.Second)
				if got := s.take(); len(got) != 1 || got[0].Kind == stuck {
					t.Errorf("written: %+v", got)
				}
				_ = r.Stop(t.Context())
			})
		})
	}
}
