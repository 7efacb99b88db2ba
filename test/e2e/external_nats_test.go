//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// linkedServer starts their server and a Statuswire with the conversation c1. It returns Statuswire,
// a connection of one of their services, and a WebSocket connection of the owner.
func linkedServer(t *testing.T, theirConf string) (s *statuswire, service, alice *nats.Conn) {
	t.Helper()
	theirs := startTheirServer(t, theirConf)
	s = startStatuswire(t, externalNATSFlags(t, urlsOf(theirs), "")...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	service = connectToTheirs(t, urlsOf(theirs))
	awaitLink(t, service)
	return s, service, connectToTheirs(t, s.WS, nats.Token(s.run(t, "token", "--user", "alice")))
}

func subscribeAndFlush(t *testing.T, nc *nats.Conn, subject string) *nats.Subscription {
	t.Helper()
	sub, err := nc.SubscribeSync(subject)
	testkit.Must(t, errors.Join(err, nc.FlushTimeout(testkit.WaitLimit)))
	return sub
}

func TestExternalServicesPublishAndWorkOnRuns(t *testing.T) {
	t.Parallel()
	s, service, alice := linkedServer(t, fmt.Sprintf("jetstream { store_dir: %q }", t.TempDir()))
	js, err := jetstream.New(service)
	testkit.Must(t, err)

	t.Run("statuses", func(t *testing.T) {
		tab := subscribeAndFlush(t, alice, "status.c1.info")
		testkit.Must(t, service.Publish("status.c1.info", []byte(`{"text":"without a reply"}`)))
		for _, duplicate := range []bool{false, true} {
			ack, err := js.Publish(t.Context(), "status.c1.info", []byte(`{"text":"acknowledged"}`), jetstream.WithMsgID("a"), jetstream.WithExpectStream("STATUS"))
			if err != nil || ack.Stream != "STATUS" || ack.Duplicate != duplicate {
				t.Fatalf("got %+v, %v; want duplicate %t", ack, err, duplicate)
			}
		}
		_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "JOBS", Subjects: []string{"jobs.*"},
			RePublish: &jetstream.RePublish{Source: "jobs.*", Destination: "status.{{wildcard(1)}}.info"}})
		testkit.Must(t, err)
		_, err = js.Publish(t.Context(), "jobs.c1", []byte(`{"text":"republished"}`))
		testkit.Must(t, err)
		wantNext(t, "alice", tab, "without a reply", "acknowledged", "republished")

		_, err = js.Publish(t.Context(), "status.c2.info", []byte(`{"text":"x"}`))
		if api, ok := errors.AsType[*jetstream.APIError](err); !ok || int(api.ErrorCode) != status.ErrUnknownConversation.ErrCode {
			t.Errorf("a status for an unknown conversation got %v", err)
		}
	})

	t.Run("a run with a question and a cancel", func(t *testing.T) {
		publisher, err := broadcaster.NewPublisher(service, broadcaster.PublisherOptions{})
		testkit.Must(t, err)
		run, err := publisher.StartRun(t.Context(), "c1", "r1", broadcaster.RunOptions{})
		testkit.Must(t, err)
		_, err = io.WriteString(run.Part("answer"), "Hello ")
		testkit.Must(t, err)
		asUser := func(request string) (reply status.Run) {
			m, err := alice.Request("edge.c1.run", []byte(request), testkit.WaitLimit)
			testkit.Must(t, err)
			testkit.Must(t, json.Unmarshal(m.Data, &reply))
			return reply
		}
		answers := make(chan status.Answer)
		go func() {
			answer, _ := run.AskQuestion(t.Context(), broadcaster.Question{ID: "q", Text: "Go on?"})
			answers <- answer
		}()
		testkit.Eventually(t, "the run waits", func() bool { return asUser(`{"op":"get","run":"r1"}`).State == status.RunWaiting })
		asUser(`{"op":"answer","run":"r1","question":"q","value":"yes"}`)
		if answer := <-answers; string(answer.Value) != `"yes"` || answer.User != "alice" {
			t.Errorf("the worker got the answer %+v", answer)
		}
		asUser(`{"op":"cancel","run":"r1"}`)
		<-run.Context().Done()
		testkit.Must(t, run.End(t.Context(), nil, context.Cause(run.Context())))

		var got status.Run
		m, err := service.Request("status.c1._run", []byte(`{"op":"get","run":"r1"}`), testkit.WaitLimit)
		testkit.Must(t, err)
		testkit.Must(t, json.Unmarshal(m.Data, &got))
		if got.State != status.RunCancelled || got.Parts["answer"] != "Hello " {
			t.Errorf("the service reads the run as %s", m.Data)
		}
	})

	got := parseMetrics(t, metricsText(t, s))
	wantMetrics(t, got, map[string]float64{"statuswire_external_nats_connected": 1, "statuswire_external_nats_active": 1, "statuswire_external_nats_dropped_total": 0})
	if n := got["statuswire_external_nats_received_total"]; n < 10 {
		t.Errorf("%v messages are counted", n)
	}
	if nodes := s.run(t, "node", "list", "--json"); !strings.Contains(nodes, `"external_nats":{"state":"active"`) {
		t.Errorf("the node is listed as %s", nodes)
	}
}

// Their server has no permissions here, so only Statuswire refuses.
func TestExternalServicesReachNothingElse(t *testing.T) {
	t.Parallel()
	s, service, alice := linkedServer(t, fmt.Sprintf("max_payload: 4MB\nmax_control_line: 64KB\njetstream { store_dir: %q, domain: theirs }", t.TempDir()))
	tab := subscribeAndFlush(t, alice, "status.c1.*")
	const text = `{"text":"forged"}`

	for _, subject := range []string{
		"ingest.c1.engine", "submit.statuswire.c1.engine", "act.c1.agent", "edge.c1.history", "edge.c1.run", "presence.c1", "directory.changed",
		"admin.conversation.list", "admin.conversation.list.operator", "$SRV.PING", "status.c1.engine.more", "status.c1",
	} {
		if m, err := service.Request(subject, []byte(text), testkit.WaitLimit); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("%s: got %v, %v; want no responders", subject, m, err)
		}
	}
	js, err := jetstream.New(service)
	testkit.Must(t, err)
	for _, name := range []string{"STATUS", "RUNS", "AUDIT", "KV_directory"} {
		if _, err := js.Stream(t.Context(), name); !errors.Is(err, jetstream.ErrStreamNotFound) {
			t.Errorf("the stream %s: %v", name, err)
		}
	}

	wantRejected := func(m *nats.Msg, want *status.Error) {
		t.Helper()
		reply, err := service.RequestMsg(m, testkit.WaitLimit)
		testkit.Must(t, err)
		if got := status.ErrorOf(reply.Data); got == nil || !errors.Is(got, want) {
			t.Errorf("%.40s %v: got %.200s, want %v", m.Subject, m.Header, reply.Data, want)
		}
	}
	wantRejected(&nats.Msg{Subject: "status.c1.engine", Data: []byte(text), Header: nats.Header{"Nats-Rollup": {"all"}}}, status.ErrHeaderNotAllowed)
	wantRejected(&nats.Msg{Subject: "status.c1.engine", Data: []byte(`{"text":"` + strings.Repeat("x", 2<<20) + `"}`)}, status.ErrTooLarge)
	wantRejected(&nats.Msg{Subject: "status." + strings.Repeat("c", 40_000) + ".engine", Data: []byte(text)}, status.ErrBadSubject)
	_, err = service.Request("status.c1._run", []byte(`{"op":"start","run":"r1"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	for _, request := range []string{`{"op":"cancel","run":"r1"}`, `{"op":"answer","run":"r1","question":"q","value":1}`} {
		reply, err := service.Request("status.c1._run", []byte(request), testkit.WaitLimit)
		if err != nil || status.ErrorOf(reply.Data) == nil {
			t.Errorf("a service acts for a user with %s: %v", request, err)
		}
	}

	// A push consumer delivers to status.c1.engine under the stored subject.
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "OWN", Subjects: []string{"ingest.>"}})
	testkit.Must(t, err)
	_, err = js.Publish(t.Context(), "ingest.c1.engine", []byte(text))
	testkit.Must(t, err)
	literal := subscribeAndFlush(t, service, "status.c1.engine") // without one, the consumer stays idle
	_, err = stream.CreatePushConsumer(t.Context(), jetstream.ConsumerConfig{DeliverSubject: "status.c1.engine", AckPolicy: jetstream.AckNonePolicy})
	testkit.Must(t, err)
	s.awaitLog(t, `ingest.c1.engine\" is not status.`)
	testkit.Must(t, literal.Unsubscribe())

	// Neither a trace nor a reply can be aimed at a subject on either side.
	spy := subscribeAndFlush(t, connectToTheirs(t, service.ConnectedUrl()), "$KV.>")
	testkit.Must(t, service.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: "$KV.config.key", Data: []byte(`{"text":"aimed"}`)}))
	testkit.Must(t, service.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: "ingest.c1.engine.x", Data: []byte(`{"text":"traced"}`),
		Header: nats.Header{"Nats-Trace-Dest": {"submit.statuswire.c1.engine"}, "Nats-Request-Info": {`{"user":"agent"}`}}}))
	_, err = service.Request("status.c1.engine", []byte(`{"text":"last"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	wantNext(t, "alice", tab, "r1", "aimed", "traced", "last")

	// Nothing that others publish on Statuswire's side reaches theirs.
	everything := subscribeAndFlush(t, service, ">")
	newPublisher(t, s).publish("engine", "private")
	wantNext(t, "alice", tab, "private")
	awaitLink(t, service)
	testkit.Must(t, errors.Join(service.FlushTimeout(testkit.WaitLimit), spy.Drain()))
	for _, sub := range []*nats.Subscription{everything, spy} {
		for m, err := sub.NextMsg(0); err == nil; m, err = sub.NextMsg(0) {
			if strings.Contains(string(m.Data), "private") || sub == spy {
				t.Errorf("their side received %s: %s", m.Subject, m.Data)
			}
		}
	}
}

func TestFloodFromExternalNATSIsStoredInOrder(t *testing.T) {
	t.Parallel()
	s, service, _ := linkedServer(t, "")
	js, err := jetstream.New(service, jetstream.WithPublishAsyncMaxPending(4000))
	testkit.Must(t, err)
	var acks []jetstream.PubAckFuture
	for i := range 20_000 {
		ack, err := js.PublishAsync("status.c1.engine", fmt.Appendf(nil, `{"text":"%d"}`, i), jetstream.WithStallWait(testkit.WaitLimit))
		testkit.Must(t, err)
		acks = append(acks, ack)
	}
	for i, future := range acks {
		select {
		case ack := <-future.Ok():
			if ack.Sequence != uint64(i+1) {
				t.Fatalf("status %d has the sequence %d", i+1, ack.Sequence)
			}
		case err := <-future.Err():
			t.Fatalf("status %d: %v", i+1, err)
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("status %d got no reply", i+1)
		}
	}
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_dropped_total": 0})
}

// operatorMode returns the configuration of a server in operator mode, and the .creds of a user.
func operatorMode(t *testing.T) (conf, creds string) {
	t.Helper()
	newKey := func(prefix nkeys.PrefixByte) (nkeys.KeyPair, string) {
		pair, err := nkeys.CreatePair(prefix)
		testkit.Must(t, err)
		public, err := pair.PublicKey()
		testkit.Must(t, err)
		return pair, public
	}
	encode := func(claims jwt.Claims, signer nkeys.KeyPair) string {
		token, err := claims.Encode(signer)
		testkit.Must(t, err)
		return token
	}
	operator, operatorID := newKey(nkeys.PrefixByteOperator)
	account, accountID := newKey(nkeys.PrefixByteAccount)
	user, userID := newKey(nkeys.PrefixByteUser)
	seed, _ := user.Seed()
	file, err := jwt.FormatUserConfig(encode(jwt.NewUserClaims(userID), account), seed)
	testkit.Must(t, err)
	return fmt.Sprintf("operator: %q\nresolver: MEMORY\nresolver_preload { %s: %q }",
		encode(jwt.NewOperatorClaims(operatorID), operator), accountID, encode(jwt.NewAccountClaims(accountID), operator)), string(file)
}

func TestExternalNATSLogins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	authority := certificatetest.New(t, dir)
	cert, key := authority.Write(t, dir, "127.0.0.1")
	operatorConf, creds := operatorMode(t)
	user, err := nkeys.CreateUser()
	testkit.Must(t, err)
	seed, _ := user.Seed()
	public, _ := user.PublicKey()
	webSocket := freeAddress(t)
	const secret = "s3cr#t @/:"
	// asWindowsSaves writes a file with a byte order mark and CRLF.
	asWindowsSaves := func(text string) string { return writeConfig(t, "\ufeff"+strings.ReplaceAll(text+"\n", "\n", "\r\n")) }
	tlsFiles := fmt.Sprintf("cert_file: %q, key_file: %q, ca_file: %q", cert, key, authority.File)
	clientTLS := []nats.Option{nats.RootCAs(authority.File), nats.ClientCert(cert, key)}

	for name, tt := range map[string]struct {
		theirs, ours string
		service      []nats.Option
		url          string
	}{
		"WebSocket":     {theirs: fmt.Sprintf("websocket { listen: %q, no_tls: true }", webSocket), url: "ws://" + webSocket},
		"operator mode": {operatorConf, fmt.Sprintf("credentials_file: %q", asWindowsSaves(creds)), []nats.Option{nats.UserCredentialBytes([]byte(creds))}, ""},
		"NKey": {fmt.Sprintf("authorization { users: [{ nkey: %s }] }", public), fmt.Sprintf("credentials_file: %q", asWindowsSaves(string(seed))),
			[]nats.Option{nats.Nkey(public, user.Sign)}, ""},
		"password": {fmt.Sprintf("authorization { user: u, password: %q }", secret), fmt.Sprintf("user: u, password_file: %q", asWindowsSaves(secret)),
			[]nats.Option{nats.UserInfo("u", secret)}, ""},
		"token":      {fmt.Sprintf("authorization { token: %q }", secret), fmt.Sprintf("token_file: %q", asWindowsSaves(secret)), []nats.Option{nats.Token(secret)}, ""},
		"mutual TLS": {"tls { verify: true, timeout: 30, " + tlsFiles + " }", tlsFiles, clientTLS, ""},
		"TLS first":  {"tls { handshake_first: true, timeout: 30, " + tlsFiles + " }", fmt.Sprintf("tls_first: true, ca_file: %q", authority.File), append(clientTLS, nats.TLSHandshakeFirst()), ""},
	} {
		t.Run(name, func(t *testing.T) {
			theirs := startTheirServer(t, tt.theirs)
			s := startStatuswire(t, externalNATSFlags(t, cmp.Or(tt.url, urlsOf(theirs)), tt.ours)...)
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			service := connectToTheirs(t, urlsOf(theirs), tt.service...)
			awaitLink(t, service)
			if m, err := service.Request("status.c1.engine", []byte(`{"text":"x"}`), testkit.WaitLimit); err != nil || !strings.HasPrefix(string(m.Data), `{"stream":"STATUS"`) {
				t.Errorf("got %v, %v", m, err)
			}
			if log := s.Log(); strings.Contains(log, secret) || strings.Contains(log, string(seed)) {
				t.Errorf("the log has a secret")
			}
		})
	}
}

// Each mistake is named in the log and the node's state, and needs no restart once it is corrected.
func TestExternalNATSReportsItsStateAndRecovers(t *testing.T) {
	t.Parallel()
	users := func(permissions string) string {
		return `authorization { users: [{ user: app, password: app }, { user: statuswire, password: right, permissions: { ` + permissions + ` } }] }`
	}
	theirs := startTheirServer(t, users(`subscribe: "other.>"`))
	theirs.kill()
	password := writeConfig(t, "wrong")
	s := startStatuswire(t, externalNATSFlags(t, urlsOf(theirs), fmt.Sprintf("user: statuswire, password_file: %q", password))...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	wantState := func(state, cause string) {
		t.Helper()
		s.awaitLog(t, cause)
		testkit.Eventually(t, state+": "+cause, func() bool {
			node := s.run(t, "node", "list", "--json")
			return strings.Contains(node, `"state":"`+state+`"`) && strings.Contains(node, cause)
		})
	}
	wantState("disconnected", "check external_nats.urls")
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_connected": 0, "statuswire_external_nats_active": 0, "statuswire_ready": 1})

	theirs.start(t)
	wantState("disconnected", "check the credentials")

	testkit.Must(t, os.WriteFile(password, []byte("right"), 0o600))
	wantState("refused", "allow this user to subscribe to status.*.*")
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_connected": 1, "statuswire_external_nats_active": 0})

	restart := func(permissions string) {
		theirs.kill()
		theirs.configure(t, users(permissions))
		theirs.start(t)
	}
	restart(`publish: "other.>"`)
	service := connectToTheirs(t, urlsOf(theirs), nats.UserInfo("app", "app"))
	testkit.Eventually(t, "a reply is refused", func() bool {
		_ = service.PublishRequest("status.c1.engine", "_INBOX.a", []byte(`{"text":"x"}`))
		return strings.Contains(s.Log(), "allow this user to reply")
	})
	wantState("active", "allow this user to reply")

	restart(`subscribe: "status.*.*", allow_responses: true`)
	awaitLink(t, service)
	wantState("active", "")
}

// Statuswire's own port delivers each stored status on status.*.*.
func TestExternalNATSDoesNotLoop(t *testing.T) {
	t.Parallel()
	dir, address := t.TempDir(), freeAddress(t)
	testkit.Must(t, startStatuswireIn(t, dir).Stop()) // for its keys
	flags := externalNATSFlags(t, address, fmt.Sprintf("credentials_file: %q", filepath.Join(dir, "keys", "service.nk")))
	s := startStatuswireIn(t, dir, append(flags, "--nats-listen", address)...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.awaitLog(t, "receiving statuses from the external NATS")
	newPublisher(t, s).publish("engine", "once")
	s.awaitLog(t, "Statuswire has stored this status already")
	wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{"statuswire_external_nats_received_total": 1})
}

func TestOwnNATSGuideEndsInBrowser(t *testing.T) {
	t.Parallel()
	bin, http, theirs, ours := t.TempDir(), freeAddress(t), freeAddress(t), freeAddress(t)
	cli, err := filepath.Abs(newNATSCLI(t, &statuswire{}).bin)
	testkit.Must(t, err)
	for name, target := range map[string]string{"statuswire": binary(t), "nats-server": natsServerBinary(t), "nats": cli} {
		testkit.Must(t, os.Symlink(target, filepath.Join(bin, name)))
	}
	_, theirPort, _ := net.SplitHostPort(theirs)
	run := &docstest.PageRun{
		Dir: t.TempDir(),
		Env: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+t.TempDir(), "NO_COLOR=1", "STATUSWIRE_HTTP="+http),
		Addresses: strings.NewReplacer("127.0.0.1:8080", http, "127.0.0.1:4223", ours, "4222", theirPort,
			"external_nats {", freeListeners+"external_nats {"),
	}
	reader := startReader(t)
	var recipe docstest.Snippet
	for _, s := range docstest.ReadSnippets(t, ownNATSGuide) {
		if strings.Contains(s.Text, "nats stream get") {
			recipe = s
			run.Execute(t, ownNATSGuide, rejectedForGuide)
		}
		if !run.Execute(t, ownNATSGuide, s) {
			return
		}
		if strings.Contains(s.Text, "statuswire serve") {
			reader.do(t, "openDemo http://"+http+"/")
		}
	}
	reader.do(t, "seeInDemo Hello")
	// A reader's shell does not stop at an error.
	recipe.Text = "set +e +o pipefail\nnats -s nats://app:app-password@127.0.0.1:4222 stream rmm STATUSWIRE 4 -f\n" + recipe.Text
	run.Execute(t, ownNATSGuide, docstest.Snippet{Directive: "run, fails", Text: recipe.Text, Want: []string{"no message found"}})
	run.Execute(t, ownNATSGuide, docstest.Snippet{
		Directive: "run",
		Text: awaitGuideStream + `statuswire tail orders --last 10 --no-follow | tee orders.txt
echo "statuses: $(grep -c . orders.txt), of others: $(grep -c Later orders.txt)."
nats stream info STATUSWIRE --json`,
		Want: []string{"Order {{ID}} shipped", "statuses: 1, of others: 0.", `"last_seq": 7,`},
	})
}

// awaitGuideStream uses a direct request, which waits for the conversation's messages.
const awaitGuideStream = `export NATS_URL=nats://app:app-password@127.0.0.1:4222
nats req --timeout 1m statuswire.orders._run '{"op":"list"}'
`

// rejectedForGuide leaves the guide's stream with a rejected fourth message and two later ones, and removes the cause.
var rejectedForGuide = docstest.Snippet{
	Directive: "run",
	Text: `nats -s nats://app:app-password@127.0.0.1:4222 pub -J --no-templates statuswire.queue.orders.info '{"text":"Order {{ID}} shipped"}'
nats -s nats://app:app-password@127.0.0.1:4222 pub -J --count 2 statuswire.queue.demo.info '{"text":"Later"}'
` + awaitGuideStream + "statuswire conversation create orders --owner alice",
	Want: []string{"Sequence: 4", "unknown conversation"},
}
