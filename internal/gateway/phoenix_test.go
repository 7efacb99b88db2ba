package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Without pings among the data, a client on a slow link would get the keepalive ping too late.
func TestWebSocketPingsWithinLongTransfer(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{MaxQueueBytes: 64 << 20, ReceiptInterval: time.Hour})
	s := r.connect("alice")
	s.join(`{"categories":["tool"]}`)
	const pings = 60 // more than limits.frames
	for range pings {
		for range 2 {
			r.store("c1", "tool", strings.Repeat("x", 32<<10))
			s.expect("status_update")
		}
		r.store("c1", "tool", "after 64 KiB")
		if f := s.readAny(); f.Header.OpCode != ws.OpPing {
			t.Fatalf("got %s, want a ping", f.Payload)
		}
		s.expectStatus("after 64 KiB")
	}
	for range pings {
		testkit.Must(t, wsutil.WriteClientMessage(s.conn, ws.OpPong, nil))
	}
	s.expectQuiet()
}

func TestPhoenixHandshake(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{TokenCookie: "sw"})
	r.callout.set(func(c *fakeCallout) {
		c.deny = func(user string) *session.Denial {
			if user == "alice" {
				return nil
			}
			return &session.Denial{Reason: "token expired", Final: true}
		}
	})
	const protocol = "Sec-WebSocket-Protocol"
	good := "phoenix, " + tokenProtocol("alice/???>>>") // has + and / in base64
	for _, tt := range []struct {
		path, header, value string
		code                int
		body                string
	}{
		{"/websocket?vsn=2.0.0", protocol, good, 101, ""},
		{"/websocket", "Cookie", "sw=alice", 101, ""},
		{"/websocket?vsn=2.0.0", protocol, "phoenix, " + tokenProtocol("bob"), 403, "[token_expired]"},
		{"/websocket?token=alice/in-the-query", protocol, "phoenix", 403, "phoenix.query_token [no_token]"},
		{"/websocket", protocol, "phoenix, base64url.bearer.phx.!", 403, "[token_malformed]"},
		{"/websocket", protocol, tokenProtocol("alice"), 403, "must list phoenix"},
		{"/websocket?vsn=3.0.0", protocol, good, 403, "vsn"},
		{"/websocket", "Origin", "https://elsewhere.example", 403, "[origin_not_allowed]"},
		{"/websocket", "Upgrade", "", 400, "[bad_handshake]"},
		{"/longpoll", "Upgrade", "", 404, "longPollFallbackMs"},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.endpoint+tt.path, nil)
		testkit.Must(t, err)
		for name, value := range map[string]string{"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="} {
			req.Header.Set(name, value)
		}
		req.Header.Set(tt.header, tt.value)
		resp, err := http.DefaultClient.Do(req)
		testkit.Must(t, err)
		var body []byte
		if resp.StatusCode != http.StatusSwitchingProtocols {
			body, _ = io.ReadAll(resp.Body)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != tt.code || !strings.Contains(string(body), tt.body) {
			t.Errorf("%+v: got %d %s", tt, resp.StatusCode, body)
		}
	}
	if logged := r.log.String() + fmt.Sprint(r.auditRecords()); strings.Contains(logged, "in-the-query") {
		t.Errorf("the query was logged: %s", logged)
	}
}

func TestPhoenixPathIsValidated(t *testing.T) {
	for path, valid := range map[string]bool{
		"": true, "/socket": true, "/api/v1.2/live": true, "/ws": true,
		"socket": false, "/": false, "/socket/": false, "/a//b": false, "/a/..": false, "/{x}": false, "/a b": false,
		"/socket/websocket": false, "/v1/socket": false, "/metrics": false,
	} {
		if err := (gateway.Options{Phoenix: gateway.PhoenixOptions{Path: path}}).Validate(); (err == nil) != valid {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestPhoenixCategories(t *testing.T) {
	t.Parallel()
	var limits limit.Options
	limits.CategoriesPerConversation.Value = 3
	r := newPhoenixFixture(t, gateway.Options{Limits: limits})
	s := r.connect("alice")
	s.push("phx_join", `{"other":1}`, `{"status":"ok","response":{"available_categories":["engine","tool","workflow","progress","error","info"]}}]`)
	s.expect(`["1",null,"status:c1","presence_state",{}]`)
	s.push("get_subscriptions", `{}`, `{"subscribed_categories":[]}`)
	s.push("subscribe_categories", `{"categories":["tool","tool"]}`, `"response":{"subscribed":["tool"]}}`)
	s.push("subscribe_categories", `{"categories":["info","tool"]}`, `{"subscribed":["tool","info"]}`)
	s.push("subscribe_categories", `{"categories":[]}`, `{"subscribed":["tool","info"]}`)
	for _, tt := range [][3]string{
		{"subscribe_categories", `{"categories":["engine","nope"]}`, `"invalid_categories","code":"bad_category"`},
		{"subscribe_categories", `{"categories":["*"]}`, `"invalid_categories"`},
		{"unsubscribe_categories", `{"categories":["tool","nope"]}`, `"invalid_categories"`},
		{"subscribe_categories", `{"categories":["engine","error"]}`, `"too_many_categories","code":"too_many_categories"`},
		{"subscribe_categories", `{"categories":"engine"}`, `"invalid_payload"`},
		{"subscribe_categories", `{"categories":[null]}`, `"invalid_payload"`},
		{"unsubscribe_categories", `[]`, `"invalid_payload"`},
		{"shout", `{}`, `"unknown_event"`},
	} {
		s.push(tt[0], tt[1], `{"status":"error","response":{"reason":`+tt[2], `"message":"`)
	}
	testkit.Must(t, wsutil.WriteClientBinary(s.conn, []byte("\x00\x01\x01\x09\x1412status:c1subscribe_categories\xff")))
	s.expect(`["1","2","status:c1","phx_reply"`, "invalid_payload")
	s.push("get_subscriptions", `{}`, `{"subscribed_categories":["tool","info"]}`)

	r.store("c1", "engine", "unwanted")
	_, err := r.ingest.Request("ingest.c1.tool", []byte(`{"text":"<one>","event_id":"mine","priority":"high"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	s.expect(`{"category":"tool","event_id":"2-`, `","history_start":true,"metadata":{},"priority":"high","text":"<one>"}]`)
	s.push("unsubscribe_categories", `{"categories":["tool","engine"]}`, `{"subscribed":["info"]}`)
	r.store("c1", "tool", "unwanted")
	r.store("c1", "info", "two")
	s.expectStatus("two")
	s.push("unsubscribe_categories", `{"categories":["info"]}`, `{"subscribed":[]}`)
	r.store("c1", "info", "before")
	s.push("subscribe_categories", `{"categories":["engine","error","workflow"]}`, `"ok"`)
	r.store("c1", "error", "three")
	s.expectStatus("three")
}

// laggingNode is the directory of a node that finds the category "added" only by querying the
// leader.
type laggingNode struct{ *fakeDirectory }

func (laggingNode) MayFindCategory(status.ConversationID, status.Category) bool { return true }

func (n laggingNode) FindCategory(_ context.Context, _ status.ConversationID, c status.Category) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c == "added" {
		n.categories = append(status.DefaultCategories(), c)
	}
	return c == "added"
}

func TestPhoenixAcceptsCategoryJustAddedOnOtherNode(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{}, func(d *gateway.Deps) { d.Directory = laggingNode{d.Directory.(*fakeDirectory)} })
	s := r.connect("alice")
	s.push("phx_join", `{"categories":["nope"]}`, `"invalid_categories"`)
	s.push("phx_join", `{"categories":["added"]}`, `"status":"ok"`, `"info","added"]`)
}

func TestPhoenixChannelLifecycle(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	s := r.connect("alice")
	s.send(`["1","1","room:1","phx_join",{}]`)
	s.expect(`[null,"1","room:1","phx_reply",{"status":"error","response":{"reason":"unmatched topic"`)
	s.send(`["1","1","status:c1","get_subscriptions",{}]`)
	s.expect(`[null,"1"`, "unmatched topic")
	s.push("phx_leave", `{}`, `{"status":"ok","response":{}}`)
	for _, topic := range []string{"status:c2", "status:*", "status:"} {
		s.send(`["1","1",%q,"phx_join",{"categories":["private"]}]`, topic)
		s.expect(`{"reason":"unauthorized"`)
	}
	for _, params := range []string{`[]`, `{"snapshot":"yes"}`, `{"last_event_id":"x"}`, `{"min_priority":"top"}`, `{"conflate_ms":-1}`} {
		s.push("phx_join", params, `"invalid_payload"`)
	}
	s.push("phx_join", `{"categories":["nope"]}`, `"invalid_categories"`)

	s.join(`{"categories":["tool"],"last_event_id":null}`)
	s.send(`["3","3","status:c1","phx_join",{}]`)
	s.expect(`["3","3","status:c1","phx_reply",{"status":"ok"`)
	s.expect(`["3",null,"status:c1","presence_state"`)
	s.expect(`["1","1","status:c1","phx_close",{}]`)
	s.send(`["1","4","status:c1","phx_leave",{}]`) // stale: ignored
	s.send(`[null,"5","status:c1","get_subscriptions",{}]`)
	s.expect(`["3","5"`, `{"subscribed_categories":[]}`)
	s.send(`["3","6","status:c1","phx_leave",{}]`)
	s.expect(`["3","6","status:c1","phx_reply",{"status":"ok","response":{}}]`)
	s.expect(`["3","3","status:c1","phx_close",{}]`)
	if list := r.gateway.Sessions(session.Filter{}); len(list) != 1 || list[0].Lang != "phoenix" || len(list[0].Subscriptions) != 0 {
		t.Errorf("sessions: %+v", list)
	}
	s.send(`{"topic":"phoenix"}`)
	s.expectClosed(ws.StatusProtocolError, "[protocol]")

	old := r.connectWith("", "alice")
	old.send(`{"topic":"status:c1","event":"phx_join","payload":{"categories":["tool"]},"ref":7}`)
	old.expect(`{"topic":"status:c1","event":"phx_reply","payload":{"status":"ok"`, `"ref":7}`)
	old.expect(`"event":"presence_state","payload":{},"ref":null}`)
	r.store("c1", "tool", "one")
	old.expect(`{"topic":"status:c1","event":"status_update","payload":{`, `"text":"one"},"ref":null}`)
	old.send(`{"topic":"status:c1","event":"phx_leave","payload":{},"ref":8}`)
	old.expect(`"phx_reply"`, `"ref":8}`)
	old.expect(`"phx_close"`, `"ref":7}`)
	testkit.Must(t, wsutil.WriteClientMessage(old.conn, ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
	old.expectClosed(ws.StatusGoingAway, "")

	large := r.connect("alice")
	large.send(`[null,"1","phoenix","heartbeat",%q]`, strings.Repeat("x", 64<<10))
	large.expectClosed(ws.StatusMessageTooBig, "[too_large]")

	last := r.connect("alice")
	last.join(`{"categories":["tool"]}`)
	stopped := make(chan error)
	go func() { stopped <- r.gateway.Stop(t.Context()) }()
	last.expectClosed(1012, "[server_stopping]")
	testkit.Must(t, <-stopped)
}

func TestPhoenixResumeAndFilters(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	events := r.openSSE("c1/events", bearer("alice"))
	live := r.connect("alice")
	opening := eventIDIn(t, live.join(`{"categories":["tool","info"]}`))
	high := r.connect("alice")
	high.join(`{"categories":["tool","info"],"min_priority":"high"}`)
	conflated := r.connect("alice")
	conflated.join(`{"categories":["tool","info","error"],"conflate_ms":60000}`)
	r.store("c1", "tool", "one")
	id := live.expectStatus("one")
	if e := events.expect("one"); e.id != id {
		t.Errorf("the id is %s, and %s in SSE", id, e.id)
	}
	r.store("c1", "info", "two")
	live.expectStatus("two")
	r.store("c1", "error", "three")
	conflated.expectStatus("one")
	conflated.expectStatus("three")
	high.expectQuiet()

	s := r.connect("alice")
	s.join(fmt.Sprintf(`{"categories":["tool","info"],"last_event_id":%q}`, opening))
	s.expectStatus("one")
	s.expectStatus("two")

	s = r.connect("alice")
	s.join(fmt.Sprintf(`{"last_event_id":%q}`, id))
	s.push("subscribe_categories", `{"categories":["tool","info"]}`, `"event_id":"`+id)
	s.expectStatus("two")

	_, err := r.edge.Subscribe("edge.c1.join.*.*", func(m *nats.Msg) {
		_ = m.Respond([]byte(`{"snapshot":{"up_to_seq":2,"statuses":[{"seq":1,"subject":"status.c1.tool","status":{"text":"one"}},
			{"seq":2,"subject":"status.c1.info","status":{"text":"two"}}]}}`))
	})
	testkit.Must(t, err)
	testkit.Must(t, r.edge.FlushTimeout(testkit.WaitLimit))
	s = r.connect("alice")
	s.join(`{"categories":["info","error"],"snapshot":true}`)
	s.expectStatus("two")
	s.expectStatus("three")

	r.purge(3)
	r.gateway.LookAgain(time.Now(), false) // so that nothing is replayed from memory
	s = r.connect("alice")
	s.join(fmt.Sprintf(`{"categories":["error"],"last_event_id":%q}`, opening))
	s.expect(`["1",null,"status:c1","gap",{"first_seq":3}]`)
	s.expectStatus("three")

	t.Log("a gap is reported at once, and only once, if no status follows it")
	r.purge(4)
	r.gateway.LookAgain(time.Now(), false)
	s = r.connect("alice")
	s.join(fmt.Sprintf(`{"categories":["error"],"last_event_id":%q}`, opening))
	s.expect(`["1",null,"status:c1","gap",{"first_seq":4}]`)
	r.store("c1", "error", "four")
	s.expectStatus("four")
}

func TestPhoenixAccessLossClosesOnlyChannel(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{SettleTimeout: time.Hour})
	reached, release := r.blockDelivery("status.c1.*")
	idle, s := r.connect("alice"), r.connect("alice")
	idle.join(`{}`)
	s.join(`{"categories":["tool","info"]}`)
	r.store("c1", "tool", "before")
	<-reached
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	idle.expect(`["1","1","status:c1","phx_close",{}]`)
	release()
	s.expectStatus("before")
	s.expect(`["1","1","status:c1","phx_close",{}]`)
	s.expectQuiet()
	s.push("phx_join", `{}`, `"reason":"unauthorized","code":"not_theirs"`)
}

func TestPhoenixRepeatedDeniedJoinsAreThrottled(t *testing.T) {
	t.Parallel()
	var limits limit.Options
	limits.GrantChanges.Value = 30
	r := newPhoenixFixture(t, gateway.Options{Limits: limits})
	s := r.connect("bob")
	for range 200 {
		s.push("phx_join", `{}`, `"unauthorized"`)
	}
	r.members.set("c1", "bob", true)
	r.gateway.AccessChanged("c1")
	s.join(`{}`)
	refused := 0
	for _, record := range r.auditRecords() {
		if record.Kind == audit.KindRefused {
			refused += record.Count
		}
	}
	if refused < 3 || refused > 20 {
		t.Errorf("%d of 200 refusals were audited", refused)
	}
}

func TestPhoenixSlowJoinDoesNotBlockOtherChannels(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	r.members.set("c2", "alice", true)
	s := r.connect("alice")
	s.join(`{}`)
	hold := make(chan struct{})
	r.callout.set(func(c *fakeCallout) { c.hold = hold })
	s.send(`["3","3","status:c2","phx_join",{}]`)
	s.send(`["3","4","status:c2","get_subscriptions",{}]`)
	s.expectQuiet()
	s.push("subscribe_categories", `{"categories":["tool"]}`, `"ok"`)
	close(hold)
	s.expect(`["3","3"`, `"ok"`)
	s.expect("presence_state")
	s.expect(`["3","4"`, `"ok"`)
}

func TestPhoenixGrantOfSingleCategories(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(_ string, claims *jwt.UserClaims) { claims.Sub.Allow = jwt.StringList{"status.c1.tool"} }
	})
	s := r.connect("alice")
	if reply := s.join(`{}`); !strings.Contains(reply, `{"available_categories":["tool"]}`) {
		t.Fatal(reply)
	}
	s.push("subscribe_categories", `{"categories":["tool","info"]}`, `"reason":"unauthorized","code":"not_granted"`)
	s.push("subscribe_categories", `{"categories":["tool"]}`, `{"subscribed":["tool"]}`)
	r.store("c1", "info", "private")
	r.store("c1", "tool", "one")
	s.expectStatus("one")
}

func TestPhoenixPresenceFollowsAnnouncements(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	since := time.UnixMilli(16)
	members := []presence.Member{{User: "alice", Connections: 1, Since: since}, {User: "bob", Connections: 2, Since: since}}
	r := newPhoenixFixture(t, gateway.Options{}, func(d *gateway.Deps) {
		d.Members = func(status.ConversationID) []presence.Member {
			mu.Lock()
			defer mu.Unlock()
			return members
		}
	})
	const first, second = `{"phx_ref":"10-0","since":"1970-01-01T00:00:00.016Z"}`, `{"phx_ref":"10-1","since":"1970-01-01T00:00:00.016Z"}`
	s := r.connect("alice")
	s.push("phx_join", `{}`, `"ok"`)
	s.expect(`"presence_state",{"alice":{"metas":[` + first + `]},"bob":{"metas":[` + first + `,` + second + `]}}]`)
	mu.Lock()
	members = []presence.Member{members[0], {User: "bob", Connections: 1, Since: since}}
	mu.Unlock()
	announcer, err := r.engine.Connect(natsconf.ComponentPresence)
	testkit.Must(t, err)
	defer announcer.Close()
	testkit.Must(t, announcer.Publish("presence.c1", []byte("{}")))
	s.expect(`["1",null,"status:c1","presence_diff",{"joins":{},"leaves":{"bob":{"metas":[` + second + `]}}}]`)
}
