package audit_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// fixture is a real server and an operator connection that reads the streams over TCP, as the
// nats CLI does.
type fixture struct {
	engine   *engine.Engine
	operator jetstream.JetStream
}

func newFixture(t testing.TB) fixture {
	t.Helper()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	return fixture{engine: e, operator: operatorJetStream(t, e, opts.Keys.Operator)}
}

func operatorJetStream(t testing.TB, e *engine.Engine, kp nkeys.KeyPair) jetstream.JetStream {
	t.Helper()
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(e.ClientURL(), nats.Nkey(public, kp.Sign), nats.CustomInboxPrefix(status.InboxOperator), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

func (s fixture) recorder(t testing.TB, opts audit.Options) *audit.Recorder {
	t.Helper()
	nc, err := s.engine.Connect(natsconf.ComponentAudit)
	if err != nil {
		t.Fatal(err)
	}
	return startRecorderWithConn(t, nc, opts)
}

// startRecorderWithConn starts a Recorder whose flush timeout is long enough for a busy machine.
func startRecorderWithConn(t testing.TB, nc *nats.Conn, opts audit.Options) *audit.Recorder {
	t.Helper()
	opts.FlushTimeout = cmp.Or(opts.FlushTimeout, testkit.WaitLimit)
	r, err := audit.New(nc, opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Stop(context.Background()) })
	return r
}

// stored reads the stream from the beginning.
func (s fixture) stored(t testing.TB, n int) (subjects, texts []string) {
	t.Helper()
	return s.storedIn(t, engine.StreamAudit, n)
}

func (s fixture) storedIn(t testing.TB, name string, n int) (subjects, texts []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	for len(texts) < n {
		stream, err := s.operator.Stream(ctx, name)
		if err != nil {
			t.Fatalf("record %d: %v", len(texts)+1, err)
		}
		for seq := uint64(len(texts) + 1); seq <= stream.CachedInfo().State.LastSeq; seq++ {
			m, err := stream.GetMsg(ctx, seq)
			if err != nil {
				t.Fatalf("record %d: %v", seq, err)
			}
			subjects, texts = append(subjects, m.Subject), append(texts, string(m.Data))
		}
	}
	s.wantRecordsIn(t, name, n)
	return subjects, texts
}

func (s fixture) wantRecordsIn(t testing.TB, name string, n int) jetstream.StreamState {
	t.Helper()
	stream, err := s.operator.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	state := stream.CachedInfo().State
	if state.Msgs != uint64(n) {
		t.Errorf("stream %s has %d records, want %d", name, state.Msgs, n)
	}
	return state
}

func TestOperatorCanReadRecords(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{Window: 10 * time.Millisecond, Node: "n1"})
	r.Record(audit.Event{
		Time: time.Date(2024, 1, 19, 12, 0, 0, 0, time.FixedZone("", 3600)), Kind: audit.KindRefused,
		User: "alice", Address: "192.0.2.7", Conversation: "c1", Subject: "status.c1.>",
		Reason: `conversation "c1" is not found or not yours`, Session: 7,
	})
	subjects, texts := s.stored(t, 1)
	want := `{"time":"2024-01-19T11:00:00Z","kind":"refused","count":1,"user":"alice","address":"192.0.2.7",` +
		`"conversation":"c1","subject":"status.c1.>","reason":"conversation \"c1\" is not found or not yours","session":7,"node":"n1"}`
	if texts[0] != want || subjects[0] != "audit.refused" {
		t.Errorf("on %s\ngot  %s\nwant %s", subjects[0], texts[0], want)
	}
}

func TestKindSelectsSubjectAndStream(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{})
	kinds := append(audit.Kinds(), "no such kind", "a.b.*", "admin", "admin.x")
	actions := audit.AdminKinds()
	for _, k := range append(kinds, actions...) {
		r.Record(audit.Event{Kind: k, Reason: string(k)})
	}
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, stream := range []struct {
		name, prefix string
		kinds        []audit.Kind
	}{{engine.StreamAudit, "audit.", kinds}, {engine.StreamAuditAdmin, "audit.admin.", actions}} {
		subjects, texts := s.storedIn(t, stream.name, len(stream.kinds))
		for i, text := range texts {
			var rec audit.Record
			if err := json.Unmarshal([]byte(text), &rec); err != nil {
				t.Fatal(err)
			}
			want := stream.kinds[i]
			if stream.name == engine.StreamAudit && i >= len(audit.Kinds()) {
				want = audit.KindOther
			}
			if subjects[i] != stream.prefix+string(want) || rec.Kind != want || rec.Reason != string(stream.kinds[i]) {
				t.Errorf("%q is on %s: %s", stream.kinds[i], subjects[i], text)
			}
		}
	}
}

func TestStopFlushesToStream(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{WriteTimeout: time.Minute}) // avoids retries on a busy machine
	const events = 3000
	for i := range events {
		r.Record(audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i), Reason: "token expired"})
	}
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wantRecordsIn(t, engine.StreamAudit, events)
	if st := r.Stats(); st.Written != events || st.Records != events || st.Lost != 0 || st.Retries != 0 {
		t.Errorf("stats %+v", st)
	}
}

// Actions recorded during a server restart are written afterwards, in order and exactly once.
func TestActionsSurviveServerRestart(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	r := s.recorder(t, audit.Options{WriteTimeout: 200 * time.Millisecond, RetryWait: 10 * time.Millisecond})
	replaced := make(chan error, 1)
	go func() { // exits when the restart is done
		_, err := s.engine.Restart(context.Background())
		replaced <- err
	}()
	actions := 0
	for done := false; !done || actions < 100; actions++ {
		e := removalEvent
		e.Session = uint64(actions)
		r.Record(e)
		select {
		case err := <-replaced:
			if err != nil {
				t.Fatal(err)
			}
			done = true
		case <-time.After(time.Millisecond):
		}
	}
	_, texts := s.storedIn(t, engine.StreamAuditAdmin, actions)
	for i, text := range texts {
		if i > 0 && !strings.Contains(text, fmt.Sprintf(`"session":%d,`, i)) {
			t.Fatalf("record %d of %d is %s", i, actions, text)
		}
	}
}

// A dropped connection neither loses nor duplicates records.
func TestRecordsSurviveReconnect(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	nc, err := s.engine.Connect(natsconf.ComponentAudit)
	if err != nil {
		t.Fatal(err)
	}
	r := startRecorderWithConn(t, nc, audit.Options{Window: 10 * time.Millisecond, WriteTimeout: 200 * time.Millisecond, RetryWait: 10 * time.Millisecond})
	const events = 500
	for i := range events {
		r.Record(audit.Event{Kind: audit.KindDenied, Address: addressInNetwork(i), Reason: "token expired"})
		r.Record(removalEvent)
		if i%100 == 50 {
			if err := nc.ForceReconnect(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond) // spread over several windows
		}
	}
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, texts := s.stored(t, events)
	seen := map[string]bool{}
	for _, text := range texts {
		var rec audit.Record
		if err := json.Unmarshal([]byte(text), &rec); err != nil {
			t.Fatal(err)
		}
		seen[rec.Address] = true
	}
	if len(seen) != events {
		t.Errorf("got %d addresses, want %d", len(seen), events)
	}
	s.wantRecordsIn(t, engine.StreamAuditAdmin, events)
}

func TestRecordsAreRedactedAndTruncated(t *testing.T) {
	t.Parallel()
	const (
		token = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJhbGljZSIsImV4cCI6MTd9.c2lnbmF0dXJlLW9mLXRoZS10b2tlbg"
		seed  = "SUACSSL3UAHUDXKFSNVUZRF5UHPMWZ6BFDTJ7M6USDXIEDNPPQYYYCU3VY"
	)
	s := newFixture(t)
	r := s.recorder(t, audit.Options{})
	for _, secret := range []string{token, seed, token[:60]} {
		r.Record(audit.Event{
			Kind: audit.KindRefused, User: "alice", Subject: "status." + secret + ".engine",
			Reason: "no: " + secret, Address: secret, Limit: secret, Actor: secret, Conversation: "c" + "_",
		})
	}
	r.Record(audit.Event{Kind: audit.KindRefused, User: "carol", Subject: strings.Repeat("ü", 5000), Reason: "a\nb\x00\xff", Session: 1})
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, texts := s.stored(t, 3) // the two tokens are equal after redaction
	for _, text := range texts {
		if strings.Contains(text, "eyJ") || strings.Contains(text, seed[:20]) || strings.Contains(text, "c2lnbmF0dXJl") {
			t.Errorf("a credential: %s", text)
		}
		if len(text) > 2000 || !json.Valid([]byte(text)) || strings.ContainsAny(text, "\n\x00") {
			t.Errorf("%d bytes: %.300s", len(text), text)
		}
	}
}

func TestRecordDoesNotAllocate(t *testing.T) {
	for _, c := range recordCases {
		t.Run(c.name, func(t *testing.T) {
			r := audit.NewWithWriter(func(audit.Record) error { return nil }, audit.Options{MaxOpen: 100})
			i := 0
			record := func() { i++; r.Record(c.event(i)) }
			for range 1000 {
				record()
			}
			if n := testing.AllocsPerRun(1000, record); n >= 1 {
				t.Errorf("%.0f allocations", n)
			}
		})
	}
}

var recordCases = []struct {
	name  string
	event func(i int) audit.Event
}{
	{"equal events", func(int) audit.Event { return refusalEvent }},
	{"the table is full", func(i int) audit.Event {
		return audit.Event{Kind: audit.KindDenied, Address: addresses[i%len(addresses)]}
	}},
}

// BenchmarkRecord measures the cost of Record to the caller.
func BenchmarkRecord(b *testing.B) {
	for _, c := range recordCases {
		b.Run(c.name, func(b *testing.B) {
			r := audit.NewWithWriter(func(audit.Record) error { return nil }, audit.Options{MaxOpen: 100})
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				r.Record(c.event(i))
			}
		})
	}
}

var addresses = func() (a [1000]string) {
	for i := range a {
		a[i] = addressInNetwork(i)
	}
	return a
}()

// BenchmarkWrite measures write throughput, including the stream's acknowledgement.
func BenchmarkWrite(b *testing.B) {
	s := newFixture(b)
	r := s.recorder(b, audit.Options{Window: 10 * time.Millisecond, FlushTimeout: time.Hour})
	n := 0
	for b.Loop() {
		n++
		r.Record(audit.Event{Kind: audit.KindDenied, Session: 1, Address: fmt.Sprint(n), Reason: "token expired"})
		for r.Stats().Open > 4000 {
			time.Sleep(time.Millisecond)
		}
	}
	if err := r.Stop(context.Background()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(r.Stats().Records)/b.Elapsed().Seconds(), "records/s")
}
