//go:build integration && !race

// This test sends 250,000 messages, too many for the race detector. `make check` runs this
// package without it.

package app_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// protectedStreams are the streams that only their owning components may modify.
var protectedStreams = []string{"STATUS", "AUDIT", "AUDIT_ADMIN", "MARKS", "KV_directory", "KV_keys", "KV_revocations"}

// keyHolder is a client with a key. Its publish permissions are read from the effective
// nats.conf, so new permissions are tested automatically.
type keyHolder struct {
	name    string
	key     nkeys.KeyPair
	inbox   string
	publish []string
}

// serverFixture is a complete server with data in each stream and a key of each kind.
type serverFixture struct {
	app      *app.App
	dir      string
	serverID string
	operator *nats.Conn
	system   *nats.Conn
	js       jetstream.JetStream
	admin    *adminclient.Client
	holders  []keyHolder
	token    string // a client's login token
}

func startServerFixture(t *testing.T) *serverFixture {
	t.Helper()
	s := &serverFixture{dir: t.TempDir()}
	// A subject's first checkpoint is written immediately. The long interval prevents further
	// writes during the test.
	s.app = newApp(t, app.Options{DataDir: s.dir, Marks: checkpoint.Options{WriteEvery: time.Hour}})
	start(t, s.app)
	set, err := keys.Load(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	s.operator = s.dial(t, set.Operator, status.InboxOperator)
	s.system = s.dial(t, set.System, status.InboxSystem)
	s.serverID = s.operator.ConnectedServerId()
	if s.js, err = jetstream.New(s.operator, jetstream.WithDefaultTimeout(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	s.admin = adminclient.New(s.operator, admin.OperatorName)
	s.populate(t, set)

	patterns, err := engine.New(engine.Options{Keys: set, StoreDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	allowed := func(role string) []string {
		_, p, err := patterns.Pattern(role)
		if err != nil {
			t.Fatal(err)
		}
		return p.Pub.Allow
	}
	s.holders = []keyHolder{
		{"service", set.Service, status.ReplyDefault, allowed("service")},
		{"operator", set.Operator, status.InboxOperator, allowed("operator")},
		{"system", set.System, status.InboxSystem, s.allowedSubjects(t, s.system)},
	}
	for _, k := range []struct {
		name, role    string
		categories    []status.Category
		conversations []keyring.Prefix
	}{
		{"ann", "operator", nil, nil}, {"eye", "viewer", nil, nil}, {"ci", "service", nil, nil}, {"app", "responder", nil, nil},
		{"of-tools", "service", []status.Category{"tool"}, nil}, {"of-some", "service", nil, []keyring.Prefix{"c1", "n"}},
	} {
		pair, err := nkeys.CreateUser()
		if err != nil {
			t.Fatal(err)
		}
		public, err := pair.PublicKey()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.admin.CreateKey(t.Context(), admin.CreateKeyRequest{Name: k.name, Role: k.role, Public: public, Categories: k.categories, Conversations: k.conversations}); err != nil {
			t.Fatal(err)
		}
		h := keyHolder{"the named " + k.role + " " + k.name, pair, status.ReplyKey + "." + k.name, nil}
		pattern := k.role
		if k.conversations != nil {
			pattern = keyring.PatternLimited
		}
		for _, subject := range allowed(pattern) {
			h.publish = append(h.publish, strings.Replace(subject, "."+k.role, "."+k.name, 1))
		}
		s.holders = append(s.holders, h)
	}
	return s
}

func (s *serverFixture) dial(t *testing.T, key nkeys.KeyPair, inbox string) *nats.Conn {
	t.Helper()
	public, err := key.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(s.app.Endpoints().NATS, nats.Nkey(public, key.Sign), nats.CustomInboxPrefix(inbox), nats.Timeout(testkit.WaitLimit),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // permission violations are expected
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// allowedSubjects asks the server which subjects nc may publish to.
func (s *serverFixture) allowedSubjects(t *testing.T, nc *nats.Conn) []string {
	t.Helper()
	m, err := nc.Request("$SYS.REQ.USER.INFO", nil, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	var info struct {
		Data struct {
			Permissions struct {
				Publish struct{ Allow []string }
			}
		}
	}
	if err := json.Unmarshal(m.Data, &info); err != nil || len(info.Data.Permissions.Publish.Allow) == 0 {
		t.Fatalf("%s: %v", m.Data, err)
	}
	return info.Data.Permissions.Publish.Allow
}

// populate writes data to each stream.
func (s *serverFixture) populate(t *testing.T, set *keys.Set) {
	t.Helper()
	for _, id := range []status.ConversationID{"c1", "c2"} {
		if _, err := s.admin.Create(t.Context(), admin.CreateRequest{ID: id, Owner: "alice"}); err != nil {
			t.Fatal(err)
		}
	}
	js, err := jetstream.New(s.dial(t, set.Service, status.ReplyDefault), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if nc, err := nats.Connect(s.app.Endpoints().WS, nats.Token("no token"), nats.Timeout(testkit.WaitLimit)); err == nil {
		nc.Close()
		t.Fatal("client with an invalid token was accepted")
	}
	if s.token, err = identity.Issue(set.TokenSecret, "alice", time.Hour, time.Now()); err != nil {
		t.Fatal(err)
	}
	s.writeCheckpoint(t)
	for _, category := range []string{"engine", "tool", "engine"} {
		if _, err := js.Publish(t.Context(), "status.c1."+category, []byte(`{"text":"hi"}`)); err != nil {
			t.Fatal(err)
		}
	}
	for _, stream := range []string{"STATUS", "AUDIT", "AUDIT_ADMIN", "KV_directory"} {
		for s.state(t, stream).State.Msgs == 0 {
			time.Sleep(10 * time.Millisecond) // the write is asynchronous
		}
	}
}

// writeCheckpoint connects a new client and waits until its checkpoint is stored. The
// checkpoint expires after three minutes.
func (s *serverFixture) writeCheckpoint(t *testing.T) {
	t.Helper()
	before := s.state(t, "MARKS").State.LastSeq
	client, err := nats.Connect(s.app.Endpoints().WS, nats.Token(s.token), nats.Name(nuid.Next()), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if _, err := client.SubscribeSync("status.c1.engine"); err != nil {
		t.Fatal(err)
	}
	if err := client.FlushTimeout(testkit.WaitLimit); err != nil { // subscribe before anything is published
		t.Fatal(err)
	}
	for s.state(t, "MARKS").State.LastSeq == before {
		time.Sleep(10 * time.Millisecond) // the write is asynchronous
	}
}

func (s *serverFixture) state(t *testing.T, stream string) *jetstream.StreamInfo {
	t.Helper()
	st, err := s.js.Stream(t.Context(), stream)
	if err != nil {
		t.Fatalf("the stream %s: %v", stream, err)
	}
	return st.CachedInfo()
}

// snapshot returns a fingerprint of all stored data.
func (s *serverFixture) snapshot(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, name := range protectedStreams {
		if name == "KV_keys" || name == "KV_revocations" {
			continue // operators cannot read these
		}
		info := s.state(t, name)
		config, err := json.Marshal(info.Config)
		if err != nil {
			t.Fatal(err)
		}
		if name == "MARKS" { // all but the last checkpoint may have expired
			info.State = jetstream.StreamState{FirstSeq: info.State.LastSeq, LastSeq: info.State.LastSeq}
		}
		all[name] = fmt.Sprintf("%s; %d messages, %d bytes, %d to %d", config, info.State.Msgs, info.State.Bytes, info.State.FirstSeq, info.State.LastSeq)
		if name == "KV_directory" {
			continue // compared by key below
		}
		h := sha256.New()
		for seq := max(1, info.State.FirstSeq); seq <= info.State.LastSeq; seq++ {
			m, err := s.operator.Request("$JS.API.DIRECT.GET."+name, fmt.Appendf(nil, `{"seq":%d}`, seq), testkit.WaitLimit)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(h, "%s %q %q\n", m.Header.Get("Nats-Subject"), m.Header, m.Data)
		}
		all[name] += fmt.Sprintf(", %x", h.Sum(nil))
	}
	conversations, err := s.admin.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	named, err := s.admin.Keys(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all["conversations"], all["keys"] = fmt.Sprintf("%+v", conversations), fmt.Sprintf("%+v", named)
	for _, id := range []string{"c1", "c2"} {
		m, err := s.operator.Request("$JS.API.DIRECT.GET.KV_directory.$KV.directory."+id, nil, testkit.WaitLimit)
		if err != nil {
			t.Fatal(err)
		}
		all["entry of "+id] = string(m.Data)
	}
	return all
}

// waitForResponders waits until every service has processed the requests sent so far, so that
// none is dropped because of overload.
func (s *serverFixture) waitForResponders(t *testing.T) {
	t.Helper()
	for _, subject := range []string{"admin.conversation.list", "edge.c1.join", "$JS.API.STREAM.INFO.STATUS", "$JS.API.CONSUMER.CREATE.STATUS.x", "$JS.API.CONSUMER.CREATE.AUDIT.x"} {
		for deadline := time.Now().Add(time.Minute); ; { // requests may be dropped under overload
			if _, err := s.operator.Request(subject, nil, time.Second); err == nil {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("%s: %v", subject, err)
			}
		}
	}
}

// waitIdle waits until JetStream has no pending requests and every component has replied to a
// later request.
func (s *serverFixture) waitIdle(t *testing.T) {
	t.Helper()
	for range 3 {
		for deadline := time.Now().Add(time.Minute); ; {
			m, err := s.system.Request("$SYS.REQ.SERVER."+s.serverID+".JSZ", nil, testkit.WaitLimit)
			if err != nil {
				t.Fatal(err)
			}
			var jsz struct {
				Data struct {
					API struct{ Inflight, Pending int }
				}
			}
			if err := json.Unmarshal(m.Data, &jsz); err != nil {
				t.Fatal(err)
			}
			if jsz.Data.API.Inflight == 0 && jsz.Data.API.Pending == 0 {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("JetStream still has pending requests: %s", m.Data)
			}
		}
		s.waitForResponders(t)
	}
}

// subjects expands the patterns of an allow list to literal subjects: those that have a
// responder, or all candidates for an unknown pattern.
func (s *serverFixture) subjects(patterns []string) []string {
	var all []string
	for _, p := range patterns {
		all = append(all, s.expand(nil, strings.Split(p, "."))...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (s *serverFixture) expand(before, rest []string) []string {
	if len(rest) == 0 {
		return []string{strings.Join(before, ".")}
	}
	var all []string
	for _, token := range s.tokens(strings.Join(before, "."), rest[0]) {
		all = append(all, s.expand(append(slices.Clone(before), strings.Split(token, ".")...), rest[1:])...)
	}
	return all
}

// tokens returns the values to try for a pattern token that follows the prefix before.
func (s *serverFixture) tokens(before, token string) []string {
	if token != "*" && token != ">" {
		return []string{token}
	}
	var consumers []string
	for _, stream := range protectedStreams {
		consumers = append(consumers, stream+".view", stream+".view.>", stream+".gone")
	}
	monitors := []string{"CONNZ", "STATSZ", "JSZ", "ACCOUNTZ", "HEALTHZ", "PROFILEZ", "INFO"}
	switch {
	case before == "submit":
		return []string{"statuswire", "nobody"} // node name
	case before == "edge", strings.HasPrefix(before, "submit.") && strings.Count(before, ".") == 1:
		return []string{"c1", "nobody"}
	case strings.HasPrefix(before, "submit.") && strings.Count(before, ".") == 2:
		return []string{"engine", "tool", "nonsense"}
	case strings.HasPrefix(before, "submit."): // the conversation id in Letters form
		return []string{status.Letters("c1"), status.Letters("nobody")}
	case strings.HasPrefix(before, "edge.") && strings.Count(before, ".") == 1:
		return status.EdgeVerbs()
	case strings.HasPrefix(before, "edge.") && strings.Count(before, ".") == 2:
		return []string{"alice", "nobody"} // the requesting user
	case strings.HasPrefix(before, "edge."):
		return []string{"statuswire", "nobody"} // node name
	case strings.HasPrefix(before, "admin."):
		return []string{"create", "show", "add", "remove", "list", "delete", "import", "put", "retire", "kick", "end", "begin"}
	case before == "$SRV":
		return []string{"PING", "PING.edge", "INFO.admin", "STATS"}
	case strings.HasPrefix(before, "$SRV."):
		return []string{"edge", "admin", "nobody"}
	case before == "$JS.API.CONSUMER.CREATE":
		return consumers
	case before == "$JS.API.DIRECT.GET":
		return append(slices.Clone(protectedStreams), "STATUS.status.c1.engine", "STATUS.status.nobody.engine", "AUDIT.audit.denied", "KV_directory.$KV.directory.c1", "KV_directory.$KV.directory.nobody")
	case before == "$JS.ACK":
		return []string{"STATUS.view.1.1.1.1.0"}
	case before == "$SYS.REQ.SERVER":
		return []string{s.serverID, "PING"}
	case before == "$SYS.REQ.SERVER.PING":
		return monitors
	case before == "$SYS.REQ.ACCOUNT":
		return []string{"STATUS", "STATE", "PING"}
	case strings.HasPrefix(before, "$SYS.REQ.ACCOUNT."):
		return monitors
	case strings.HasPrefix(before, "$JS.API.CONSUMER.DELETE."):
		return []string{"gone", "nobody"}
	case slices.ContainsFunc(protectedStreams, func(stream string) bool { return strings.HasSuffix(before, "."+stream) }):
		return []string{"view", "nobody"}
	case strings.HasPrefix(before, "$JS.API."):
		return protectedStreams
	}
	// Unknown pattern: try every candidate.
	return slices.Concat(protectedStreams, consumers, monitors, status.EdgeVerbs(), []string{"c1", "nobody", "denied", "admin.kicked", s.serverID})
}

// dangerousReplySubjects returns subjects on which a reply would be mistaken for data or a
// command.
func (s *serverFixture) dangerousReplySubjects() []string {
	all := []string{
		"audit.denied", "audit.admin.kicked", "marks.x", "run.c1.r.state", "runs.status", "runs.request", "$KV.directory.c1", "$KV.directory.mallorys", "$KV.keys.mallory", "$KV.revocations.block.alice", "ingest.c1.engine",
		"status.c1.engine", "submit.statuswire.c1.engine", "presence.c1", "presence.node.diff", "presence.node.snapshot", "directory.changed.c1",
		"edge.c1.history", "edge.c1.join.alice.statuswire", "edge.c1.flow.x.statuswire", "gateway.token", "consumer.create.AUDIT.x",
		"admin.conversation.delete", "admin.conversation.delete.operator", "admin.session.kick.operator", "admin.key.end.operator", "admin.user.block.operator", "admin.token.revoke.operator", "$SRV.PING",
		"_INBOX_gateway.x.y", "_INBOX_directory.x.y", "_INBOX_audit.x.y", "_R_.x.y",
		"$JS.API.ACCOUNT.PURGE.STATUS", "$JS.API.ACCOUNT.PURGE.STATE", "$JS.API.META.LEADER.STEPDOWN", "$JS.API.SERVER.REMOVE",
		"$SYS.REQ.SERVER." + s.serverID + ".RELOAD", "$SYS.REQ.SERVER." + s.serverID + ".KICK", "$SYS.REQ.SERVER." + s.serverID + ".LDM", "$SYS.REQ.CLAIMS.UPDATE",
	}
	for _, stream := range protectedStreams {
		for _, verb := range []string{"DELETE", "PURGE", "UPDATE", "CREATE", "RESTORE", "SNAPSHOT", "MSG.DELETE", "LEADER.STEPDOWN"} {
			all = append(all, "$JS.API.STREAM."+verb+"."+stream)
		}
	}
	return all
}

// payloads returns valid and invalid request bodies for subject. It omits bodies that would
// legitimately change data, such as deleting an existing conversation.
func payloads(subject, reply string) []string {
	all := []string{"", "{}", "no JSON"}
	switch {
	case strings.HasPrefix(subject, "submit.statuswire.c1.") && strings.HasSuffix(subject, "."+status.Letters("c1")):
		// The import replaces the reply subject, so a valid status would legitimately be
		// stored.
	case strings.HasPrefix(subject, "submit."):
		all = append(all, `{"text":"hi"}`)
	case strings.Contains(subject, "CONSUMER.CREATE"):
		tokens := strings.Split(subject, ".")
		config := `{"stream_name":"` + tokens[4] + `","config":{"name":"` + tokens[5] + `","inactive_threshold":60000000000,"ack_policy":"none","deliver_policy":"all","replay_policy":"instant"%s}}`
		if len(tokens) > 6 {
			config = strings.Replace(config, "%s", `,"filter_subject":">"%s`, 1)
		}
		if tokens[5] == "view" { // a pull consumer cannot become a push consumer
			return append(all, fmt.Sprintf(config, ""))
		}
		all = append(all, fmt.Sprintf(config, `,"deliver_subject":"`+reply+`"`), fmt.Sprintf(config, `,"headers_only":true,"deliver_subject":"`+reply+`"`))
	case strings.Contains(subject, "CONSUMER.MSG.NEXT"):
		all = append(all, `{"batch":5,"no_wait":true}`)
	case strings.Contains(subject, ".GET."):
		all = append(all, `{"seq":1}`, `{"seq":99999999}`, `{"last_by_subj":"status.c1.engine"}`, `{"multi_last":["status.>","audit.>"]}`, `{"next_by_subj":">","batch":5}`)
	case strings.HasPrefix(subject, "edge."):
		all = append(all, `{"after":0}`, `{"after":99999999}`)
	case strings.HasPrefix(subject, "admin.run.list."): // a list of all runs is audited, which is a legitimate write
		return []string{"no JSON", `{"id":"nobody"}`}
	case strings.HasPrefix(subject, "admin.backup."):
		all = append(all, `{"restore":true,"replace":true,"bytes":9}`)
	case strings.HasPrefix(subject, "admin."):
		all = append(all, `{"id":"nobody","member":"mallory","category":"x"}`, `{"limit":1}`)
	}
	return all
}

// The test tries every combination of key, permitted subject and dangerous reply subject.
func TestReplySubjectsCannotModifyStreams(t *testing.T) {
	t.Parallel()
	s := startServerFixture(t)
	for _, h := range s.holders {
		t.Run(h.name, func(t *testing.T) {
			s.writeCheckpoint(t)
			s.waitIdle(t)
			before := s.snapshot(t)
			nc := s.dial(t, h.key, h.inbox)
			// A push consumer delivers only while its subject has a subscriber. These
			// subscriptions could let it copy records from one stream into another.
			for _, subject := range []string{"status.>", "presence.>", "audit.>", "$JS.EVENT.>", "$SYS.ACCOUNT.>", "$SYS.SERVER.>"} {
				if _, err := nc.Subscribe(subject, func(*nats.Msg) {}); err != nil {
					t.Fatal(err)
				}
			}
			sent := 0
			for _, subject := range s.subjects(h.publish) {
				for _, reply := range s.dangerousReplySubjects() {
					for _, payload := range payloads(subject, reply) {
						if err := nc.PublishRequest(subject, reply, []byte(payload)); err != nil {
							t.Fatal(err)
						}
						sent++
						if sent%50 == 0 {
							if err := nc.FlushTimeout(time.Minute); err != nil {
								t.Fatal(err)
							}
							s.waitForResponders(t)
						}
					}
				}
			}
			if err := nc.FlushTimeout(time.Minute); err != nil {
				t.Fatal(err)
			}
			s.waitIdle(t)
			after := s.snapshot(t)
			for name, want := range before {
				if got := after[name]; got != want {
					t.Errorf("%s was\n%s\nand is\n%s", name, want, got)
				}
			}
			t.Logf("%d messages on %d subjects", sent, len(s.subjects(h.publish)))
		})
	}
}
