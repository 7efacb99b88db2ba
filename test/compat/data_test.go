//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	// latin1Member is not UTF-8. Format 1 accepted it and stored U+FFFD for the last byte.
	latin1Member = "Jos\xe9"
	// tabName makes a connection resumable.
	tabName = "6f9619ff-8b86-4a5b-b42d-00cf4fc964ff"
)

// fixture describes the data that a release has stored, as reported by that release.
type fixture struct {
	release  *release
	tokens   map[string]string // by user
	lists    map[string]string // the output of `NAME list --json`
	statuses []*jetstream.RawStreamMsg
	audit    []string
	epoch    string
	backup   string // a file; format 1 has no backups

	// Since 0.3.
	bearer bearerKeys
	runs   storedRuns

	// Since 0.4.
	chatRounds int

	// Since 0.5.
	jobs storedJobs

	// Since 0.6.
	jobCalls storedJobCalls
	links    storedLinks

	// Since 0.7.
	results     storedResults
	linkRecords storedLinkRecords
}

func TestReleasedDataDirectoriesStillOpen(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		n := newNode(t).start(t, r.Binary(t), "--demo")
		f := populate(t, r, n)
		n.stop(t)
		backedUp := *f // checkContents continues the runs

		n.start(t, currentBinary(t), "--demo") // as `make run` does
		t.Run("resume", func(t *testing.T) { f.checkResume(t, n) })
		if f.runs != nil {
			t.Run("categories of parts", func(t *testing.T) { checkPartCategories(t, n) })
		}
		t.Run("contents", func(t *testing.T) { f.checkContents(t, n) })
		if r.Format == 1 { // format 2 turned durable consumers into temporary ones
			t.Run("durable consumer", func(t *testing.T) { checkDurableConsumer(t, n) })
			t.Run("member that is not UTF-8", func(t *testing.T) { checkLatin1Member(t, n) })
		}
		t.Run("demo", func(t *testing.T) { checkDemo(t, n) })
		if r == latest {
			f.epoch = epochOf(t, n, f.tokens["bob"]) // the release accepts only the current one
			n.stop(t)
			t.Run("rollback", func(t *testing.T) { f.checkContents(t, n.start(t, r.Binary(t))) })
		}
		if f.backup != "" {
			t.Run("backup", func(t *testing.T) {
				empty := newNode(t)
				empty.copyKeys(t, n)
				empty.start(t, currentBinary(t)).cli(t, "restore", f.backup, "--keep-runs-open")
				backedUp.checkContents(t, empty)
				if f.runs != nil {
					checkRetries(t, worker{t, empty, f.bearer["service"]})
				}
			})
		}
	})
}

// populate stores every kind of record that the release has, with every optional field.
func populate(t *testing.T, r *release, n *node) *fixture {
	f := &fixture{release: r, tokens: map[string]string{}, lists: map[string]string{}}
	for _, user := range []string{"alice", "bob", "blocked", "revoked"} {
		f.tokens[user] = n.token(t, user)
	}
	n.cli(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob", "--member", "Zoë <z@example.com>", "--category", "deploy")
	n.cli(t, "conversation", "create", "deleted", "--owner", "alice")
	lists := []string{"conversation"}
	if r.Format == 1 {
		n.cli(t, "conversation", "create", "latin1", "--owner", "alice", "--member", latin1Member)
	} else {
		n.cli(t, "key", "create", "ci", "--role", "service", "--category", "engine", "--conversation", "c")
		n.cli(t, "key", "create", "support", "--role", "viewer")
		n.cli(t, "key", "create", "former", "--role", "operator")
		n.cli(t, "key", "end", "former")
		n.cli(t, "user", "block", "blocked", "--reason", "spam")
		n.cli(t, "token", "revoke", "--user", "revoked")
		n.cli(t, "token", "revoke", "--jti", "leaked.1")
		lists = append(lists, "key", "user", "token")
	}
	if r.atLeast("0.3") {
		f.bearer = populateBearerKeys(t, n)
		f.runs = populateRuns(t, n, f.bearer["service"], f.tokens)
	}
	if r.atLeast("0.4") {
		populateAttempts(worker{t, n, f.bearer["service"]}, f.runs)
		f.bearer["chat"] = n.backEndKey(t)
		n.call(t, 201, f.bearer["chat"], "PUT /v1/conversations/chat", `{"title":"Größe <b>","owner":"alice","members":["bob"]}`)
		f.useSharedChat(t, n)
	}
	if r.atLeast("0.5") {
		f.jobs = populateJobs(worker{t, n, f.bearer["service"]}, f.tokens)
	}
	if r.atLeast("0.6") {
		f.jobCalls = populateJobCalls(worker{t, n, f.bearer["service"]})
		f.links = populateLinks(t, n)
	}
	if r.atLeast("0.7") {
		f.results = populateResults(worker{t, n, f.bearer["service"]})
		f.linkRecords = populateLinkRecords(t, n)
	}

	service := n.connect(t, "service")
	publishText(t, service, "status.c1.engine", "first", jetstream.WithMsgID("first"))
	publishText(t, service, "status.deleted.engine", "leaves a sequence gap")
	n.cli(t, "conversation", "delete", "deleted")
	_, err := service.Publish(t.Context(), "status.c1.deploy", []byte(`{"text":"größer <b>","priority":"urgent","id":"step-1","metadata":{"progress":0.5},"extra":[1]}`))
	testkit.Must(t, err)

	tab, sub := n.subscribe(t, f.tokens["alice"], "status.c1.engine", nats.Name(tabName))
	publishText(t, service, "status.c1.engine", "seen")
	awaitText(t, sub, "seen")
	tab.Close()
	testkit.Eventually(t, "the session to end", func() bool { return n.cli(t, "session", "list", "--json") == "" })
	publishText(t, service, "status.c1.engine", "missed")

	operator := n.operator(t)
	if r.Format == 1 {
		worker, err := operator.CreateConsumer(t.Context(), "STATUS", jetstream.ConsumerConfig{Durable: "worker", FilterSubject: "status.c1.*", AckPolicy: jetstream.AckExplicitPolicy})
		testkit.Must(t, err)
		ackNext(t, worker, "first")
	}
	if _, err := n.dial("forged"); err == nil {
		t.Fatal("a forged token logs in")
	}
	testkit.Eventually(t, "the failed login in the audit", func() bool {
		f.audit = auditRecords(t, operator, r.Format)
		return slices.ContainsFunc(f.audit, func(record string) bool { return strings.Contains(record, `"denied"`) })
	})
	for _, name := range lists {
		f.lists[name] = n.cli(t, name, "list", "--json")
	}
	f.statuses, f.epoch = storedMessages(t, operator, "STATUS"), epochOf(t, n, f.tokens["bob"])
	if len(f.statuses) < 4 || f.epoch == "" {
		t.Fatalf("the release reports %d statuses and the epoch %q", len(f.statuses), f.epoch)
	}
	if r.Format > 1 {
		f.backup = filepath.Join(t.TempDir(), "backup")
		n.cli(t, "backup", f.backup)
	}
	return f
}

// checkContents compares the node's data with the fixture, and checks that keys, blocks and
// revocations still apply.
func (f *fixture) checkContents(t *testing.T, n *node) {
	for name, want := range f.lists {
		checkSameRecords(t, name, n.cli(t, name, "list", "--json"), want)
	}
	operator := n.operator(t)
	statuses := storedMessages(t, operator, "STATUS")
	for i, want := range f.statuses {
		if i >= len(statuses) || !reflect.DeepEqual(statuses[i], want) {
			t.Errorf("status %d is missing or has changed: %s %v", want.Sequence, want.Data, want.Header)
		}
	}
	wantValidPosition(t, n, f.tokens["bob"], f.epoch, f.statuses[len(f.statuses)-1].Sequence)
	audit := auditRecords(t, operator, 2)
	for _, record := range f.audit {
		if !slices.Contains(audit, record) {
			t.Errorf("audit record is missing: %s", record)
		}
	}

	last := f.statuses[len(f.statuses)-1].Sequence
	_, sub := n.subscribe(t, f.tokens["bob"], "status.c1.*")
	if seq := publishText(t, n.connect(t, "service"), "status.c1.deploy", "upgraded"); seq <= last {
		t.Errorf("a new status has the sequence %d, but %d is taken", seq, last)
	}
	awaitText(t, sub, "upgraded")
	if f.release.Format == 1 {
		return
	}
	ci := n.connect(t, "ci", nats.CustomInboxPrefix("_INBOX_key.ci"))
	publishText(t, ci, "status.c1.engine", "with a named key")
	awaitText(t, sub, "with a named key")
	for _, user := range []string{"blocked", "revoked"} {
		if nc, err := n.dial(f.tokens[user]); err == nil {
			nc.Close()
			t.Errorf("the user %s can log in", user)
		}
	}
	if f.release.atLeast("0.3") {
		f.bearer.check(t, n)
		f.runs = f.runs.checkAndContinue(t, f.release, n, f.bearer["service"], f.tokens)
	}
	if f.release.atLeast("0.4") {
		checkAttempts(t, worker{t, n, f.bearer["service"]}, f.tokens["alice"])
		f.useSharedChat(t, n)
	}
	if f.release.atLeast("0.5") {
		f.jobs = f.jobs.checkAndContinue(worker{t, n, f.bearer["service"]}, f.tokens)
	}
	if f.release.atLeast("0.6") {
		f.jobCalls = f.jobCalls.checkAndContinue(worker{t, n, f.bearer["service"]})
		f.links.check(t, n)
	}
	if f.release.atLeast("0.7") {
		f.results.check(worker{t, n, f.bearer["service"]})
		f.linkRecords.check(t, n)
	}
}

// checkSameRecords compares JSON lines. A record may have gained fields.
func checkSameRecords(t *testing.T, name, got, want string) {
	t.Helper()
	gotLines, wantLines := strings.Split(got, "\n"), strings.Split(want, "\n")
	if len(gotLines) != len(wantLines) {
		t.Errorf("%s list:\n%s\nwant:\n%s", name, got, want)
		return
	}
	for i := range wantLines {
		var gotFields, wantFields map[string]any
		testkit.Must(t, json.Unmarshal([]byte(gotLines[i]), &gotFields))
		testkit.Must(t, json.Unmarshal([]byte(wantLines[i]), &wantFields))
		for field, value := range wantFields {
			if !reflect.DeepEqual(gotFields[field], value) {
				t.Errorf("%s list: the field %q is lost or has changed:\n%s\nwant:\n%s", name, field, gotLines[i], wantLines[i])
			}
		}
	}
}

func (f *fixture) checkResume(t *testing.T, n *node) {
	_, sub := n.subscribe(t, f.tokens["alice"], "status.c1.engine", nats.Name(tabName))
	m, err := sub.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	switch text := textOf(m.Data); text {
	case "missed":
	case "seen": // delivery is at least once
		awaitText(t, sub, "missed")
	default:
		t.Errorf("the subscription resumes with %q", text)
	}
}

func checkDurableConsumer(t *testing.T, n *node) {
	worker, err := n.operator(t).Consumer(t.Context(), "STATUS", "worker")
	testkit.Must(t, err)
	ackNext(t, worker, "größer <b>")
	info, err := worker.Info(t.Context())
	testkit.Must(t, err)
	if info.NumAckPending != 0 || info.Config.Durable != "worker" || info.Config.InactiveThreshold != 0 {
		t.Errorf("after an acknowledgement the consumer is %+v", info)
	}
}

// ackNext acknowledges the consumer's next status, which must have the text.
func ackNext(t *testing.T, c jetstream.Consumer, text string) {
	t.Helper()
	m, err := c.Next(jetstream.FetchMaxWait(testkit.WaitLimit))
	testkit.Must(t, err)
	if textOf(m.Data()) != text {
		t.Fatalf("the consumer delivers %s, want the text %q", m.Data(), text)
	}
	testkit.Must(t, m.DoubleAck(t.Context()))
}

func checkLatin1Member(t *testing.T, n *node) {
	_, sub := n.subscribe(t, n.token(t, "alice"), "status.latin1.engine")
	publishText(t, n.connect(t, "service"), "status.latin1.engine", "for the owner")
	awaitText(t, sub, "for the owner")
	n.cli(t, "conversation", "add", "latin1", "--member", "bob")
	n.cli(t, "conversation", "import", tempFile(t, "all.jsonl", n.cli(t, "conversation", "list", "--json")))
	if out := n.cli(t, "conversation", "remove", "latin1", "--member", latin1Member, "--json"); !strings.Contains(out, `"members":["bob"]`) {
		t.Errorf("after the removal: %s", out)
	}
}

// checkDemo acts like the demo page: it takes a token from demo.json and subscribes.
func checkDemo(t *testing.T, n *node) {
	res, err := http.Get("http://" + n.httpAddr + "/demo.json")
	testkit.Must(t, err)
	defer res.Body.Close()
	var demo struct{ Users []struct{ Token string } }
	if err := json.NewDecoder(res.Body).Decode(&demo); err != nil || len(demo.Users) == 0 {
		t.Fatalf("demo.json: %s, %v", res.Status, err)
	}
	_, sub := n.subscribe(t, demo.Users[0].Token, "status.demo.*")
	publishText(t, n.connect(t, "service"), "status.demo.engine", "hello")
	awaitText(t, sub, "hello")
}

// auditRecords returns the audit records of a server with the given data format.
func auditRecords(t *testing.T, operator jetstream.JetStream, format int) []string {
	t.Helper()
	messages := storedMessages(t, operator, "AUDIT")
	if format > 1 {
		messages = append(messages, storedMessages(t, operator, "AUDIT_ADMIN")...)
	}
	var records []string
	for _, m := range messages {
		records = append(records, fmt.Sprintf("%s %s", m.Subject, m.Data))
	}
	return records
}

// wantValidPosition checks that a history request of c1 may continue from a position.
func wantValidPosition(t *testing.T, n *node, token, epoch string, after uint64) {
	t.Helper()
	nc, err := n.dial(token)
	testkit.Must(t, err)
	defer nc.Close()
	m, err := nc.Request("edge.c1.history", fmt.Appendf(nil, `{"epoch":%q,"after":%d,"limit":1}`, epoch, after), testkit.WaitLimit)
	testkit.Must(t, err)
	if m.Header.Get("Nats-Service-Error") != "" {
		t.Errorf("sequence %d of epoch %s is rejected: %s", after, epoch, m.Data)
	}
}

// epochOf returns the epoch from the reply to a join of c1.
func epochOf(t *testing.T, n *node, token string) string {
	t.Helper()
	nc, err := n.dial(token)
	testkit.Must(t, err)
	defer nc.Close()
	m, err := nc.Request("edge.c1.join", nil, testkit.WaitLimit)
	testkit.Must(t, err)
	var welcome struct{ Epoch string }
	testkit.Must(t, json.Unmarshal(m.Data, &welcome))
	if welcome.Epoch == "" {
		t.Fatalf("the reply to a join has no epoch: %s", m.Data)
	}
	return welcome.Epoch
}
