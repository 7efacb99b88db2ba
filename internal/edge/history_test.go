package edge_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// historyResult is a complete reply to a history request.
type historyResult struct {
	statuses []*nats.Msg
	last     *nats.Msg
	err      *status.Error
}

func (a historyResult) sequences() []uint64 {
	var s []uint64
	for _, m := range a.statuses {
		s = append(s, headerUint(m, status.HeaderSequence))
	}
	return s
}

// headerUint returns a header's numeric value, or 0 if it is missing.
func headerUint(m *nats.Msg, header string) uint64 {
	n, _ := strconv.ParseUint(m.Header.Get(header), 10, 64)
	return n
}

// historyClient is the requester's side of one history request.
type historyClient struct {
	nc  *nats.Conn
	sub *nats.Subscription
}

// startHistory subscribes to a new inbox and then sends the request.
func startHistory(t testing.TB, nc *nats.Conn, subject, body string) historyClient {
	t.Helper()
	inbox := nc.NewInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sub.Unsubscribe() })
	if err := nc.PublishRequest(subject, inbox, []byte(body)); err != nil {
		t.Fatal(err)
	}
	return historyClient{nc, sub}
}

// next returns the next message, or nil if none arrives within wait.
func (a historyClient) next(t testing.TB, wait time.Duration) *nats.Msg {
	t.Helper()
	m, err := a.sub.NextMsg(wait)
	if errors.Is(err, nats.ErrTimeout) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// readRest reads up to the last message and replies to flow requests.
func (a historyClient) readRest(t testing.TB) historyResult {
	t.Helper()
	var all historyResult
	for {
		m := a.next(t, testkit.WaitLimit)
		if m == nil {
			t.Fatalf("no last message after %d statuses", len(all.statuses))
		}
		if m.Header.Get(status.HeaderSubject) == "" {
			all.last = m
			if len(m.Data) > 0 {
				var body struct{ Error *status.Error }
				if err := json.Unmarshal(m.Data, &body); err != nil {
					t.Fatal(err)
				}
				all.err = body.Error
			}
			return all
		}
		all.statuses = append(all.statuses, m)
		if m.Reply != "" {
			if err := a.nc.Publish(m.Reply, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func fetchHistory(t testing.TB, nc *nats.Conn, subject, body string) historyResult {
	t.Helper()
	return startHistory(t, nc, subject, body).readRest(t)
}

const aliceHistorySubject = "edge.c1.history.alice.statuswire"

// epoch returns the epoch from a join reply.
func (r *fixture) epoch(t testing.TB) string {
	t.Helper()
	w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if refusal != nil || w.Epoch == "" {
		t.Fatalf("epoch %q, %v", w.Epoch, refusal)
	}
	return w.Epoch
}

// fill stores n statuses on c1.engine, waiting only for the last acknowledgement.
func (r *fixture) fill(t testing.TB, n int, data string) (last uint64) {
	t.Helper()
	for range n - 1 {
		if err := r.store.Publish(status.IngestSubject("c1", "engine"), []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	return r.ingest(t, "c1", "engine", data)
}

func TestHistoryReturnsStatusesAsStored(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	before := time.Now().Add(-time.Minute)
	m := nats.NewMsg(status.IngestSubject("c1", "engine"))
	m.Header.Set("traceparent", "00-ab-cd-01")
	m.Header.Set(status.HeaderPriority, "high")
	m.Data = []byte(`{"text":"<b>one</b>"}`)
	if _, err := r.store.RequestMsg(m, testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	r.ingest(t, "c2", "engine", `{"text":"another's"}`)
	r.ingest(t, "c1", "deploy", `{"text":"two"}`)
	last := r.ingest(t, "c2", "engine", `{"text":"another's"}`)

	for _, c := range []struct {
		name    string
		nc      *nats.Conn
		subject string
	}{
		{"an operator", r.operator, "edge.c1.history"},
		{"the owner", r.gateway, aliceHistorySubject},
		{"a member", r.gateway, "edge.c1.history.bob.statuswire"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := fetchHistory(t, c.nc, c.subject, "")
			if got.err != nil || len(got.statuses) != 2 {
				t.Fatalf("%d statuses, refusal %v", len(got.statuses), got.err)
			}
			one, two := got.statuses[0], got.statuses[1]
			if string(one.Data) != `{"text":"<b>one</b>"}` || string(two.Data) != `{"text":"two"}` {
				t.Errorf("statuses %s, %s", one.Data, two.Data)
			}
			for name, want := range map[string]string{
				"Nats-Sequence": "1", "Nats-Subject": "status.c1.engine", "traceparent": "00-ab-cd-01", "Status-Priority": "high",
			} {
				if v := one.Header[name]; len(v) != 1 || v[0] != want {
					t.Errorf("%s is %q, want %q", name, v, want)
				}
			}
			if at, err := time.Parse(time.RFC3339Nano, one.Header.Get("Nats-Time-Stamp")); err != nil || at.Before(before) {
				t.Errorf("Nats-Time-Stamp is %q", one.Header.Get("Nats-Time-Stamp"))
			}
			want := nats.Header{
				"Status": {"204"}, "Description": {"EOB"},
				"Status-Count": {"2"}, "Status-Next-After": {fmt.Sprint(last)}, "Status-Epoch": {r.epoch(t)},
			}
			if len(got.last.Data) != 0 || fmt.Sprint(got.last.Header) != fmt.Sprint(want) {
				t.Errorf("last message %q %v, want %v", got.last.Data, got.last.Header, want)
			}
		})
	}
}

func TestHistoryFilters(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	priorities := []string{"", "low", "high", "", "urgent", ""}
	for i, category := range []string{"engine", "tool", "engine", "info", "tool", "engine"} { // sequences 1 to 6
		m := nats.NewMsg(status.IngestSubject("c1", status.Category(category)))
		if priorities[i] != "" {
			m.Header.Set(status.HeaderPriority, priorities[i])
		}
		m.Data = []byte(`{"text":"x"}`)
		if _, err := r.store.RequestMsg(m, testkit.WaitLimit); err != nil {
			t.Fatal(err)
		}
	}
	now := time.Now().UTC().Format(time.RFC3339)
	for _, c := range []struct {
		body string
		want []uint64
		next uint64
		more bool
	}{
		{``, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{` { "after" : 3 } `, []uint64{4, 5, 6}, 6, false},
		{`{"after":6}`, nil, 6, false},
		{`{"epoch":"","after":4}`, []uint64{5, 6}, 6, false},
		{`{"epoch":"` + r.epoch(t) + `","after":4}`, []uint64{5, 6}, 6, false},
		{`{"categories":[]}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{"categories":["engine"]}`, []uint64{1, 3, 6}, 6, false},
		{`{"categories":["tool","info"],"after":1}`, []uint64{2, 4, 5}, 6, false},
		{`{"categories":["nothing_yet"]}`, nil, 6, false},
		{`{"after":1,"seen":{"engine":3,"tool":5}}`, []uint64{4, 6}, 6, false},
		{`{"limit":2}`, []uint64{1, 2}, 2, true},
		{`{"limit":2,"after":2}`, []uint64{3, 4}, 4, true},
		{`{"limit":2,"after":4}`, []uint64{5, 6}, 6, false},
		{`{"limit":1,"categories":["info"]}`, []uint64{4}, 6, false},
		{`{"min_priority":"low"}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{"min_priority":"normal"}`, []uint64{1, 3, 4, 5, 6}, 6, false},
		{`{"min_priority":"high","categories":["engine"]}`, []uint64{3}, 6, false},
		{`{"min_priority":"urgent"}`, []uint64{5}, 6, false},
		{`{"since":"2020-01-01T00:00:00Z"}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{"since":"2020-01-01t00:00:00z"}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{"since":"2016-12-31T23:59:60Z"}`, []uint64{1, 2, 3, 4, 5, 6}, 6, false},
		{`{"since":"2020-01-01T00:00:00+05:00","after":5}`, []uint64{6}, 6, false},
		{`{"since":"` + now[:3] + `9-01-01T00:00:00.5Z"}`, nil, 6, false},
	} {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, c.body)
		if got.err != nil {
			t.Errorf("%s: %v", c.body, got.err)
			continue
		}
		if !slices.Equal(got.sequences(), c.want) || headerUint(got.last, status.HeaderCount) != uint64(len(c.want)) {
			t.Errorf("%s: %v, want %v; %v", c.body, got.sequences(), c.want, got.last.Header)
		}
		if next, more := headerUint(got.last, status.HeaderNextAfter), got.last.Header.Get(status.HeaderMore); next != c.next || (more == "true") != c.more {
			t.Errorf("%s: next after %d, more %q; want %d, %v", c.body, next, more, c.next, c.more)
		}
	}
}

func TestHistoryRejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.ingest(t, "c1", "engine", `{"text":"x"}`)
	many := strings.Repeat(`"engine",`, 999) + `"engine"`
	var seen []string
	for i := range 65 {
		seen = append(seen, fmt.Sprintf(`"c%d":1`, i))
	}
	for _, c := range []struct {
		body string
		want *status.Error
		text string // substring of the description
	}{
		{`[]`, status.ErrBadRequest, "not a JSON object"},
		{`"after"`, status.ErrBadRequest, "not a JSON object"},
		{`null`, status.ErrBadRequest, "not a JSON object"},
		{`{`, status.ErrBadRequest, "not valid JSON"},
		{`{"after":1`, status.ErrBadRequest, "not valid JSON"},
		{`{"after":1,}`, status.ErrBadRequest, "not valid JSON"},
		{`{after:1}`, status.ErrBadRequest, "not valid JSON"},
		{`{"after":1}{"after":2}`, status.ErrBadRequest, "unexpected data after"},
		{`{"after":1} x`, status.ErrBadRequest, "unexpected data after"},
		{`{"after":1,"after":0}`, status.ErrBadRequest, `"after" appears more than once`},
		{`{"After":1}`, status.ErrBadRequest, `unknown field "After"`},
		{`{"subject":"status.c2.engine"}`, status.ErrBadRequest, `unknown field "subject"`},
		{`{"user":"carol"}`, status.ErrBadRequest, `unknown field "user"`},
		{`{"after":-1}`, status.ErrBadRequest, `after is "-1"`},
		{`{"after":1.5}`, status.ErrBadRequest, `after is "1.5"`},
		{`{"after":1e3}`, status.ErrBadRequest, `after is "1e3"`},
		{`{"after":"1"}`, status.ErrBadRequest, `after is "\"1\""`},
		{`{"after":{"$gt":0}}`, status.ErrBadRequest, "after is"},
		{`{"after":18446744073709551616}`, status.ErrBadRequest, "after is"},
		{`{"epoch":1}`, status.ErrBadRequest, `epoch is "1"`},
		{`{"epoch":["a"]}`, status.ErrBadRequest, "epoch is"},
		{`{"epoch":"` + strings.Repeat("x", 33) + `"}`, status.ErrBadRequest, "epoch is"},
		{`{"epoch":"a","epoch":"a"}`, status.ErrBadRequest, `"epoch" appears more than once`},
		{`{"epoch":"another"}`, status.ErrAheadOfStream, "another epoch"},
		{`{"epoch":"another","after":1}`, status.ErrAheadOfStream, "start over"},
		{`{"after":2}`, status.ErrAheadOfStream, "start over"},
		{`{"after":18446744073709551615}`, status.ErrAheadOfStream, "start over"},
		{`{"seen":{"engine":18446744073709551615}}`, status.ErrAheadOfStream, "start over"},
		{`{"categories":["tool"],"seen":{"engine":2}}`, status.ErrAheadOfStream, "start over"},
		{`{"seen":[1]}`, status.ErrBadRequest, "seen is"},
		{`{"seen":{"engine":-1}}`, status.ErrBadRequest, `seen.engine is "-1"`},
		{`{"seen":{"*":1}}`, status.ErrBadRequest, "seen: bad category"},
		{`{"seen":{` + strings.Join(seen, ",") + `}}`, status.ErrBadRequest, "seen has 65 entries"},
		{`{"categories":"engine"}`, status.ErrBadRequest, "categories is"},
		{`{"categories":[1]}`, status.ErrBadRequest, "categories is"},
		{`{"categories":["*"]}`, status.ErrBadRequest, "categories: bad category"},
		{`{"categories":["engine.>"]}`, status.ErrBadRequest, "categories: bad category"},
		{`{"categories":[""]}`, status.ErrBadRequest, "categories: bad category"},
		{`{"categories":["` + strings.Repeat("x", 10_000) + `"]}`, status.ErrBadRequest, "it has 10000 bytes"},
		{`{"categories":[` + many + `]}`, status.ErrBadRequest, "categories has 1000 entries, at most 64"},
		{`{"limit":0}`, status.ErrBadRequest, "from 1 to 10000"},
		{`{"limit":-5}`, status.ErrBadRequest, "from 1 to 10000"},
		{`{"limit":10001}`, status.ErrBadRequest, "from 1 to 10000"},
		{`{"limit":9223372036854775808}`, status.ErrBadRequest, "from 1 to 10000"},
		{`{"limit":"all"}`, status.ErrBadRequest, "from 1 to 10000"},
		{`{"since":"yesterday"}`, status.ErrBadRequest, `since is "yesterday"`},
		{`{"since":1700000000}`, status.ErrBadRequest, `since is "1700000000"`},
		{`{"since":"2024-02-30T00:00:00Z"}`, status.ErrBadRequest, "since is"},
		{`{"since":"2024-01-19T1:00:00Z"}`, status.ErrBadRequest, `since is "2024-01-19T1:00:00Z"`},
		{`{"since":"2016-12-30T23:59:60Z"}`, status.ErrBadRequest, "since is"},
		{`{"since":"0000-01-01T00:00:00+01:00"}`, status.ErrBadRequest, "since is"},
		{`{"since":"9999-12-31T23:59:60Z"}`, status.ErrBadRequest, "since is"},
		{`{"min_priority":"top"}`, status.ErrBadRequest, "low, normal, high or urgent"},
		{`{"min_priority":3}`, status.ErrBadRequest, "low, normal, high or urgent"},
		{`{"min_priority":""}`, status.ErrBadRequest, "low, normal, high or urgent"},
		{`{"x":"` + strings.Repeat("y", 17<<10) + `"}`, status.ErrBadRequest, "at most 16384 are allowed"},
		{"\xff\xfe", status.ErrBadRequest, "not a JSON object"},
		{`{"since":"` + "\x00" + `"}`, status.ErrBadRequest, "not valid JSON"},
	} {
		name := c.body[:min(len(c.body), 40)]
		got := fetchHistory(t, r.gateway, aliceHistorySubject, c.body)
		if !errors.Is(got.err, c.want) || got.err.Code != c.want.Code || len(got.statuses) > 0 {
			t.Errorf("%q: %d statuses, refusal %v, want %v", name, len(got.statuses), got.err, c.want)
			continue
		}
		if !strings.Contains(got.err.Description, c.text) || len(got.err.Description) > 300 {
			t.Errorf("%q: text %q, want %q in it", name, got.err.Description, c.text)
		}
		if got.last.Header.Get("Nats-Service-Error-Code") != strconv.Itoa(c.want.Code) || got.last.Header.Get("Nats-Service-Error") != got.err.Description {
			t.Errorf("%q: headers %v", name, got.last.Header)
		}
	}
}

func TestHistoryRequestIgnoresNullFields(t *testing.T) {
	want, wantLimit, _ := edge.ParseHistoryRequest([]byte(`{"last":5}`))
	for _, body := range []string{
		"\ufeff" + `{"last":5}`,
		`{"last":5,"seen":[]}`,
		`{"last":5,"categories":null,"epoch":null,"after":null,"seen":null,"since":null,"limit":null,"min_priority":null,"max_age_ms":null}`,
	} {
		if got, limit, err := edge.ParseHistoryRequest([]byte(body)); err != nil || limit != wantLimit || !equalQueries(got, want) {
			t.Errorf("%s: got %+v, limit %d, %v", body, got, limit, err)
		}
	}
}

func TestHistoryRejectsNonMembers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.ingest(t, "c2", "engine", `{"text":"carol's"}`)
	for _, c := range []struct {
		subject string
		nc      *nats.Conn
		want    *status.Error
	}{
		{"edge.c2.history.alice.statuswire", r.gateway, status.ErrNotTheirs},
		{"edge.c9.history.alice.statuswire", r.gateway, status.ErrNotTheirs},
		{"edge.c9.history", r.operator, status.ErrNotTheirs},
		{"edge.c+9.history.alice.statuswire", r.gateway, status.ErrBadRequest},
		{"edge.c1.history.=61lice.statuswire", r.gateway, status.ErrBadRequest},
	} {
		if got := fetchHistory(t, c.nc, c.subject, ""); !errors.Is(got.err, c.want) || len(got.statuses) > 0 {
			t.Errorf("%s: %d statuses, refusal %v, want %v", c.subject, len(got.statuses), got.err, c.want)
		}
	}
}

func TestHistoryReportsTruncation(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 10, `{"text":"x"}`)
	m, err := connect(t, r.engine, natsconf.ComponentAdmin).Request("$JS.API.STREAM.PURGE.STATUS", []byte(`{"seq":6}`), testkit.WaitLimit)
	if err != nil || !strings.Contains(string(m.Data), `"purged":5`) {
		t.Fatalf("purge: %s, %v", m.Data, err)
	}
	for _, c := range []struct {
		body      string
		truncated string
		want      []uint64
	}{
		{`{"after":5}`, "", []uint64{6, 7, 8, 9, 10}},
		{`{"after":4}`, "6", []uint64{6, 7, 8, 9, 10}},
		{`{"after":4,"limit":1}`, "6", []uint64{6}},
		{`{"after":4,"seen":{"engine":5},"categories":["engine"]}`, "", []uint64{6, 7, 8, 9, 10}},
		{`{"after":10}`, "", nil},
		{`{"after":2,"categories":["tool"]}`, "6", nil},
	} {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, c.body)
		if got.last.Header.Get(status.HeaderTruncated) != c.truncated || !slices.Equal(got.sequences(), c.want) {
			t.Errorf("%s: %v, last %v; want %v, truncated %q", c.body, got.sequences(), got.last.Header, c.want, c.truncated)
		}
		if len(got.statuses) > 0 && got.statuses[0].Header.Get(status.HeaderTruncated) != c.truncated {
			t.Errorf("%s: the first status has %v", c.body, got.statuses[0].Header)
		}
	}
}

func TestFirstStatusAfterTruncationHasHeaderInLaterBatch(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 600, `{"text":"not wanted"}`) // more than one batch
	want := []uint64{r.ingest(t, "c1", "tool", `{"text":"x"}`), r.ingest(t, "c1", "info", `{"text":"x"}`)}
	m, err := connect(t, r.engine, natsconf.ComponentAdmin).Request("$JS.API.STREAM.PURGE.STATUS", []byte(`{"seq":6}`), testkit.WaitLimit)
	if err != nil || !strings.Contains(string(m.Data), `"purged":5`) {
		t.Fatalf("purge: %s, %v", m.Data, err)
	}
	got := fetchHistory(t, r.gateway, aliceHistorySubject, `{"after":2,"categories":["tool","info"]}`)
	if !slices.Equal(got.sequences(), want) {
		t.Fatalf("got %v, want %v", got.sequences(), want)
	}
	for i, first := range []string{"6", ""} {
		if header := got.statuses[i].Header.Get(status.HeaderTruncated); header != first {
			t.Errorf("status %d: truncation header is %q, want %q", i, header, first)
		}
	}
}
