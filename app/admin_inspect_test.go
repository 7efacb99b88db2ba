//go:build integration

package app_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestAdminAPIInspection(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	operator, viewer, manager := s.operator.withNewKey(t, "olga", "operator"), s.operator.withNewKey(t, "vera", "viewer"), s.operator.withNewKey(t, "backend", "manager")

	t.Run("conversation search", func(t *testing.T) {
		manager.want(t, "POST /imports", `[{"id":"Build-1","owner":"ida"},{"id":"build-2","owner":"joe","members":["ida"]},
			{"id":"x","owner":"rebuilder"},{"id":"y","owner":"joe","members":["Zoë-BUILD"]},{"id":"z","owner":"joe"}]`, 200, `"created":5`)
		search := func(query, want string) {
			t.Helper()
			viewer.wantPages(t, "/conversations?limit=2&"+query, "conversations", "id", want)
		}
		search("q=+bUILD+", "Build-1 build-2 x y")
		search("q=ZO%C3%8B", "y")
		search("q=.*", "")
		search("member=ida", "Build-1 build-2")
		search("member=ida&owner=joe", "build-2")
		search("owner=joe&q=build", "build-2 y")
		manager.want(t, "DELETE /conversations/x", "", 200, "")
		manager.want(t, "PUT /conversations/a-build", `{"owner":"ida"}`, 201, "")
		manager.want(t, "PUT /conversations/y", `{"owner":"joe"}`, 200, "")
		search("q=build", "Build-1 a-build build-2")
	})

	t.Run("sessions, presence, overview and diagnosis", func(t *testing.T) {
		const bobDiagnosis = "/diagnosis?user=bob&conversation=c"
		viewer.want(t, "GET "+bobDiagnosis, "", 200, `"finding":"not_connected"`)
		s.alice.listen(t, "/c/events")
		s.bob.listen(t, "/c/events?categories=tool")
		viewer.await(t, "/conversations/c/presence", `"total":2`)
		viewer.wantPages(t, "/conversations/c/presence?limit=1", "members", "user", "alice bob")
		viewer.wantPages(t, "/sessions?limit=1&conversation=c", "sessions", "transport", "sse sse")
		viewer.wantPages(t, "/sessions?limit=1&q=OB", "sessions", "user", "bob")
		viewer.wantPages(t, "/sessions?conversation=z", "sessions", "user", "")

		viewer.await(t, bobDiagnosis, `"finding":"subscribed"`)
		viewer.await(t, bobDiagnosis+"&category=engine", `"finding":"not_subscribed"`)
		viewer.want(t, "GET "+bobDiagnosis, "", 200, `"limits":[{"step":"limits"`)
		viewer.await(t, "/diagnosis?user=alice&conversation=c&category=engine", `"finding":"subscribed"`)
		viewer.want(t, "GET /diagnosis?user=bob&conversation=none", "", 200, `status.none.*: there is no conversation`)
		s.eve.want(t, "GET /c/events", "", 404, "")
		viewer.await(t, "/diagnosis?user=eve&conversation=c", `"kind":"refused"`)
		viewer.want(t, "GET /diagnosis?user=eve&conversation=c", "", 200, `"finding":"refused","summary":"eve may not subscribe to status.c.*: \"eve\" is not a member`)
		viewer.want(t, "GET /diagnosis?user=eve&conversation=z", "", 200, `"refusals":[]`)

		operator.want(t, "POST /conversations/c/statuses", "\ufeff"+`{"category":"tool","text":"<b>"}`+"\r\n", 200, `"seq":`)
		operator.want(t, "POST /conversations/c/statuses", `{"category":"tool"}`, 400, "text")
		viewer.await(t, "/overview", `"statuses":1,"rejected":1,"deliveries":2`)
		testkit.Eventually(t, "the overview has the delivery's latency", func() bool {
			return slices.Max(decodedReply[clusteradmin.Overview](t, viewer, "/overview").Nodes[0].Counters.Latency) > 0
		})
		o := decodedReply[clusteradmin.Overview](t, viewer, "/overview")
		node, stream := o.Nodes[0], o.Streams[0]
		if !o.Ready || node.Browsers < 2 || node.Counters.Refusals["conversation"] != 1 || len(node.Counters.Latency) != len(o.LatencyBounds)+1 ||
			stream.Name != "STATUS" || stream.Messages != 1 || stream.MaxBytes <= 0 || stream.MaxAgeSeconds <= 0 || stream.Oldest.IsZero() {
			t.Errorf("the overview is %+v with %+v", o, node.Counters)
		}

		operator.want(t, "DELETE /users/bob/sessions", "", 200, `"kicked":1`)
		viewer.await(t, bobDiagnosis, `"kind":"kicked"`)
		operator.want(t, "POST /revocations", `{"user":"bob"}`, 200, "")
		viewer.await(t, bobDiagnosis, "the client needs a newer one")
		operator.want(t, "PUT /users/bob/block", `{"reason":"spam"}`, 200, "")
		viewer.want(t, "GET "+bobDiagnosis, "", 200, `"finding":"blocked"`)
		viewer.want(t, "GET /users/bob", "", 200, `"reason":"spam"`)
		viewer.want(t, "GET /users/alice", "", 200, `{"user":"alice"}`)
	})

	t.Run("history in both directions", func(t *testing.T) {
		type stored struct {
			seq                uint64
			category, priority string
			text, run          string
		}
		manager.want(t, "POST /imports", `[{"id":"h","owner":"alice"},{"id":"noise","owner":"alice"}]`, 200, "")
		var all []stored
		var middle string
		random := rand.New(rand.NewPCG(1, 2))
		pick := func(of ...string) string { return of[random.IntN(len(of))] }
		for burst, n := range []int{3, 700, 1, 280, 40} {
			var lines []string
			for range n {
				st := stored{0, pick("engine", "tool", "info"), pick("low", "normal", "high"), pick("Disk full", "ok", "ok"), pick("r1", "r2")}
				lines = append(lines, fmt.Sprintf(`{"category":%q,"priority":%q,"text":%q,"run":%q}`, st.category, st.priority, st.text, st.run))
				all = append(all, st)
			}
			var ack struct{ Seq uint64 }
			if err := json.Unmarshal([]byte(s.service.want(t, "POST /h/statuses", "["+strings.Join(lines, ",")+"]", 200, "")), &ack); err != nil {
				t.Fatal(err)
			}
			for i := range n {
				all[len(all)-1-i].seq = ack.Seq - uint64(i)
			}
			if burst == 1 {
				middle = decodedReply[struct{ Statuses []struct{ Time string } }](t, viewer, "/conversations/h/history?order=newest&limit=1").Statuses[0].Time
			}
			s.service.want(t, "POST /noise/statuses", "["+strings.Repeat(`{"category":"tool","text":"x"},`, 400)+`{"category":"tool","text":"x"}]`, 200, "")
		}
		for query, selects := range map[string]func(stored) bool{
			"limit=300":                     func(stored) bool { return true },
			"limit=99&categories=tool":      func(s stored) bool { return s.category == "tool" },
			"categories=tool,info":          func(s stored) bool { return s.category != "engine" },
			"limit=50&q=DISK&run=r2":        func(s stored) bool { return s.text != "ok" && s.run == "r2" },
			"min_priority=high":             func(s stored) bool { return s.priority == "high" },
			"limit=500&until=" + middle:     func(s stored) bool { return s.seq <= all[702].seq },
			"limit=200&since=" + middle:     func(s stored) bool { return s.seq >= all[702].seq },
			"limit=1&q=absent":              func(stored) bool { return false },
			"until=0001-01-02T00:00:00Z&q=": func(stored) bool { return false },
		} {
			var want []uint64
			for _, st := range all {
				if selects(st) {
					want = append(want, st.seq)
				}
			}
			for _, order := range []string{"oldest", "newest"} {
				if got := viewer.sequences(t, "/conversations/h/history?order="+order+"&"+query); !slices.Equal(got, want) {
					t.Errorf("%s first with %s: got %d statuses, want %d in that order", order, query, len(got), len(want))
				}
				slices.Reverse(want)
			}
		}

		page := decodedReply[sequencePage](t, viewer, "/conversations/h/history?order=newest&limit=2")
		viewer.want(t, "GET /conversations/h/history?cursor="+page.Next, "", 400, "next_cursor")
		for _, published := range []int{0, 2, 0, 1} {
			for range published {
				operator.want(t, "POST /conversations/h/statuses", `{"category":"info","text":"new"}`, 200, "")
			}
			page = decodedReply[sequencePage](t, viewer, fmt.Sprintf("/conversations/h/history?after=%d&epoch=%s", page.UpTo, page.Epoch))
			if len(page.Statuses) != published {
				t.Errorf("following the history returned %v after %d statuses were published", page.sequences(), published)
			}
		}
		viewer.want(t, "GET /conversations/h/history?after=1&epoch=other", "", 409, "")
	})

	t.Run("runs", func(t *testing.T) {
		s.service.want(t, "PUT /c/runs/old", `{"timeout":"1h"}`, 200, "")
		s.service.want(t, "PUT /c/runs/long", `{"timeout":"1h"}`, 200, "")
		s.service.want(t, "PUT /c/runs/long/questions/q", `{"text":"Go?"}`, 200, "")
		text := strings.Repeat("<é&", 12_000)
		for range 30 {
			s.service.want(t, "POST /c/statuses", `{"category":"engine","run":"long","append":"answer","text":"`+text+`"}`, 200, "")
		}
		if run := decodedReply[status.Run](t, viewer, "/conversations/c/runs/long"); run.Parts["answer"] != strings.Repeat(text, 30) || run.Questions["q"].Text != "Go?" {
			t.Errorf("the run has %d bytes of text and the questions %v", len(run.Parts["answer"]), run.Questions)
		}
		viewer.wantPages(t, "/conversations/c/runs?limit=1", "runs", "id", "long old")
		viewer.wantPages(t, "/conversations/c/runs?state=running", "runs", "id", "old")
		viewer.want(t, "GET /conversations/z/runs", "", 200, `{"runs":[]}`)
		manager.want(t, "GET /conversations/c/runs", "", 403, "")
	})

	t.Run("audit", func(t *testing.T) {
		viewer.await(t, "/audit?kind=conversation_read&order=newest", `"conversation":"z"`)
		viewer.wantPages(t, "/audit?actor=vera&order=newest&limit=2", "records", "reason", "read runs read runs read run long read history")
		viewer.wantPages(t, "/audit?kind=status_published&conversation=h&limit=2", "records", "actor", "olga olga olga")
		viewer.wantPages(t, "/audit?user=bob&actor=olga&limit=2", "records", "kind", "kicked sessions_ended token_revoked user_blocked")
		oldest, newest := viewer.sequences(t, "/audit?limit=7"), viewer.sequences(t, "/audit?limit=7&order=newest")
		slices.Reverse(newest)
		if len(oldest) < 15 || !slices.Equal(oldest, newest) {
			t.Errorf("oldest first has %v, newest first the reverse of %v", oldest, newest)
		}
		follow := fmt.Sprint("/audit?limit=2&after=", decodedReply[sequencePage](t, viewer, "/audit?order=newest&limit=1").UpTo)
		operator.want(t, "DELETE /users/bob/block", "", 200, "")
		viewer.await(t, follow, "user_unblocked")
		viewer.wantPages(t, follow, "records", "kind", "user_unblocked")
	})

	t.Run("search resumes after the scan limit", func(t *testing.T) {
		const user = `o"<&\\ë`
		var csv strings.Builder
		for i := range 5100 {
			fmt.Fprintf(&csv, "bulk%d,filler\n", i)
		}
		operator.want(t, "PUT /users/"+url.PathEscape(user)+"/block", "", 200, "")
		manager.want(t, "POST /imports", "id,owner\n"+csv.String(), 200, `"created":5100`)
		operator.want(t, "DELETE /users/"+url.PathEscape(user)+"/block", "", 200, "")
		filter := "/audit?user=" + url.QueryEscape(user)
		for deadline := time.Now().Add(5 * time.Minute); len(viewer.sequences(t, filter+"&kind=user_unblocked")) == 0; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) { // the records are written one by one
				t.Fatal("the audit log lacks the last record")
			}
		}
		for _, path := range []string{filter, filter + "&order=newest"} {
			if page := decodedReply[sequencePage](t, viewer, path); len(page.Records) != 1 || len(viewer.sequences(t, path)) != 2 {
				t.Errorf("%s: the first page has %v, and all have %v", path, page.sequences(), viewer.sequences(t, path))
			}
		}
	})

	t.Run("bad input", func(t *testing.T) {
		for _, tt := range []struct {
			request, body string
			code          int
			part          string
		}{
			{"GET /conversations?q=" + strings.Repeat("a", 300), "", 400, "q has 300 bytes"},
			{"GET /conversations/c/history?order=up", "", 400, "oldest or newest"},
			{"GET /conversations/c/history?after=-1", "", 400, "parameter after"},
			{"GET /conversations/c/history?after=1&order=newest", "", 400, "omit order"},
			{"GET /conversations/c/history?last=1&q=a", "", 400, "parameter last"},
			{"GET /conversations/c/history?min_priority=top", "", 400, "urgent"},
			{"GET /audit?until=tomorrow", "", 400, "parameter until"},
			{"GET /conversations/none/presence", "", 404, "conversation_not_found"},
			{"GET /conversations/*/runs", "", 400, "conversation_invalid"},
			{"GET /conversations/c/runs/none", "", 404, "20301"},
			{"GET /conversations/c/runs/old?parts=maybe", "", 400, "true or false"},
			{"GET /diagnosis?conversation=c", "", 400, "user"},
			{"GET /diagnosis?user=bob&conversation=%3E", "", 400, "parameter conversation"},
			{"POST /conversations/none/statuses", `{"category":"tool","text":"a"}`, 404, "conversation_not_found"},
			{"POST /conversations/c/statuses", ``, 400, ""},
			{"POST /conversations/c/statuses", `{"category":"tool","text":"a"},"id":"z"`, 400, ""},
			{"POST /conversations/c/statuses", `{"category":"billing","text":"a"}`, 400, "unknown category"},
			{"POST /conversations/c/statuses", `{"category":"_run","text":"a","op":"start"}`, 400, "category"},
			{"POST /conversations/c/statuses", `{"category":"tool","text":"` + strings.Repeat("a", 1<<16) + `"}`, 413, ""},
		} {
			operator.want(t, tt.request, tt.body, tt.code, tt.part)
		}
	})
}

func TestViewerRoleIsReadOnly(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, operator := startAdminAPI(t, app.Options{DataDir: dir})
	operator.want(t, "PUT /conversations/x", `{"owner":"x"}`, 201, "")
	viewer := operator.withNewKey(t, "vera", "viewer")
	allowed := func(request string, want bool) {
		t.Helper()
		if code, reply := viewer.do(t, request, "{}"); (code != http.StatusForbidden) != want || code == http.StatusUnauthorized {
			t.Errorf("%s: %d %s", request, code, reply)
		}
	}

	wildcard := regexp.MustCompile(`\{\w+\}`)
	for _, r := range adminhttp.Routes() {
		if path := wildcard.ReplaceAllString(strings.TrimPrefix(r.Path, adminhttp.Prefix), "x"); path != "/rpc/x" {
			allowed(r.Method+" "+path, r.Method == http.MethodGet && path != "/backup" || path == "/why")
		}
	}

	reply, err := connectOperator(t, a, dir).Request("$SRV.INFO.admin", nil, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	var service micro.Info
	if err := json.Unmarshal(reply.Data, &service); err != nil || len(service.Endpoints) < 30 {
		t.Fatalf("the admin service has %d endpoints: %v", len(service.Endpoints), err)
	}
	reads := regexp.MustCompile(`(^why|\.list|\.show|\.overview|\.traffic|\.failures|\.presence)$`)
	for _, e := range service.Endpoints {
		operation := strings.TrimSuffix(strings.TrimPrefix(e.Subject, "admin."), ".*")
		allowed("POST /rpc/"+operation, reads.MatchString(operation))
	}

	operator.want(t, "PUT /users/last/block", "", 200, "") // audit records are written in order
	operator.await(t, "/audit?user=last", "user_blocked")
	for _, r := range decodedReply[struct{ Records []audit.Record }](t, operator, "/audit?actor=vera").Records {
		if r.Kind != audit.KindConversationRead {
			t.Errorf("the viewer caused %+v", r)
		}
	}
}
