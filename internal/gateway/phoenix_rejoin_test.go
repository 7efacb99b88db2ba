package gateway_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// phoenixPage numbers its messages across sockets, as the Phoenix client does.
type phoenixPage struct {
	*phoenixSocket
	fixture phoenixFixture
	params  string
	ref     int
}

// openPage joins c1 as alice and subscribes once.
func (r phoenixFixture) openPage(params, categories string) *phoenixPage {
	p := &phoenixPage{fixture: r, params: params}
	p.reconnect()
	p.change("subscribe", categories, `"ok"`)
	return p
}

func (p *phoenixPage) request(event, payload string) {
	p.ref++
	if event == "phx_join" {
		p.joinRef = p.ref
	}
	p.send(`["%d","%d","status:c1",%q,%s]`, p.joinRef, p.ref, event, payload)
}

func (p *phoenixPage) change(verb, categories, reply string) {
	p.t.Helper()
	p.request(verb+"_categories", `{"categories":[`+categories+`]}`)
	p.expect("phx_reply", reply)
}

func (p *phoenixPage) expectCategories(categories string) {
	p.t.Helper()
	p.request("get_subscriptions", `{}`)
	p.expect(`{"subscribed_categories":[` + categories + `]}`)
}

func (p *phoenixPage) reconnect() {
	p.phoenixSocket = p.fixture.connect("alice")
	p.request("phx_join", p.params)
	p.expectJoined()
}

func (p *phoenixPage) expectJoined() {
	p.t.Helper()
	p.expect(`"status":"ok"`)
	p.expect("presence_state")
}

// answer waits for a control frame and responds to it.
func (p *phoenixPage) answer(op, response ws.OpCode) {
	f := p.readAny()
	for f.Header.OpCode != op {
		f = p.readAny()
	}
	testkit.Must(p.t, wsutil.WriteClientMessage(p.conn, response, f.Payload))
}

func (p *phoenixPage) awaitEnd() {
	_, _ = io.Copy(io.Discard, p.in)
	_ = p.conn.Close()
}

// disconnect closes the pages' sockets from the server.
func (r phoenixFixture) disconnect(pages ...*phoenixPage) {
	r.gateway.Kick("alice", "test", "test")
	for _, p := range pages {
		p.answer(ws.OpClose, ws.OpClose)
		p.awaitEnd()
	}
}

func TestPhoenixChannelThatClientEndedIsNotRestored(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"tool"`)
	p.request("phx_leave", `{}`)
	p.expect("phx_reply")
	r.disconnect(p)
	p.reconnect()
	p.change("subscribe", `"info"`, `["info"]`)
}

// hangUp closes the socket from the page, as disconnect() does.
func (p *phoenixPage) hangUp(reason string) {
	testkit.Must(p.t, wsutil.WriteClientMessage(p.conn, ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, reason)))
	p.awaitEnd()
}

func TestPhoenixPageContinuesAfterClosingItsSocket(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, reason, params string
		skippedRefs          int
		subscribesAgain      bool
	}{
		{name: "Back", params: `{}`},
		{name: "heartbeat timeout", params: `{}`, reason: "heartbeat timeout"},
		{name: "skipped refs", params: `{}`, skippedRefs: 2},
		{name: "skipped refs and params", params: `{"categories":["info"]}`, skippedRefs: 2},
		{name: "skipped refs and a new subscription", params: `{}`, skippedRefs: 2, subscribesAgain: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := newPhoenixFixture(t, gateway.Options{})
			p := r.openPage(tt.params, `"tool"`)
			p.hangUp(tt.reason)
			r.store("c1", "engine", "unwanted")
			r.store("c1", "tool", "missed")
			p.ref += tt.skippedRefs
			p.phoenixSocket = r.connect("alice")
			p.request("phx_join", p.params)
			if tt.subscribesAgain {
				p.request("subscribe_categories", `{"categories":["tool"]}`)
			}
			p.expectJoined()
			if tt.subscribesAgain {
				p.expect(`{"subscribed":["tool"]}`)
			}
			p.expectStatus("missed")
			r.store("c1", "tool", "live")
			p.expectStatus("live")
		})
	}
}

func TestPhoenixFreshPageWithHigherRefsStartsWithoutCategories(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	r.openPage(`{}`, `"tool","info"`).hangUp("")
	r.store("c1", "info", "before the page was loaded")
	fresh := &phoenixPage{phoenixSocket: r.connect("alice"), ref: 6}
	fresh.request("phx_join", `{}`)
	fresh.request("subscribe_categories", `{"categories":["info"]}`)
	fresh.expectJoined()
	fresh.expect(`{"subscribed":["info"]}`)
	r.store("c1", "info", "live")
	fresh.expectStatus("live")
}

// A browser answers a ping before the page has received the messages ahead of it.
func TestPhoenixPongJustBeforeDisconnectLosesNothing(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{ReceiptInterval: time.Millisecond})
	p := r.openPage(`{}`, `"tool"`)
	r.store("c1", "tool", "discarded")
	p.expectStatus("discarded")
	pong := ws.MustCompileFrame(ws.MaskFrame(ws.NewPongFrame(p.readAny().Payload)))
	_, err := p.conn.Write(append(pong, ws.MustCompileFrame(ws.MaskFrame(ws.NewCloseFrame(nil)))...))
	testkit.Must(t, err)
	p.awaitEnd()
	p.reconnect()
	p.expectStatus("discarded")
}

func TestPhoenixSlowClientContinuesAfterLastPong(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{ReceiptInterval: time.Millisecond})
	p := r.openPage(`{}`, `"tool"`)
	r.store("c1", "tool", "confirmed")
	p.answer(ws.OpPing, ws.OpPong)
	r.store("c1", "info", "before its subscription")
	for _, text := range []string{"one", "two"} {
		r.store("c1", "tool", text)
		p.expectStatus(text)
	}
	p.change("subscribe", `"info"`, `"ok"`)
	padding, sent := strings.Repeat("x", 30<<10), 0
	for ; len(r.gateway.Sessions(session.Filter{})) > 0; sent++ {
		r.store("c1", "info", fmt.Sprint(sent, padding))
	}
	p.reconnect()
	p.expectStatus("one")
	p.expectStatus("two")
	for i := range sent {
		p.expectStatus(fmt.Sprint(i, padding))
	}
}

func TestPhoenixRejoinNeedsAccess(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"tool"`)
	r.disconnect(p)
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	r.store("c1", "tool", "private")
	p.phoenixSocket = r.connect("alice/renewed")
	p.request("phx_join", `{}`)
	p.expect(`"unauthorized"`)
	p.expectQuiet()
}

func TestPhoenixIdenticalTabsMissNothing(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	a, b := r.openPage(`{}`, `"tool"`), r.openPage(`{"categories":["error"]}`, `"info"`)
	r.disconnect(a, b)
	r.store("c1", "tool", "for a")
	r.store("c1", "error", "in the params of b")
	r.store("c1", "info", "for b")
	a.reconnect()
	a.expectStatus("for a")
	a.expectStatus("for b")
	a.change("subscribe", `"tool"`, `{"subscribed":["tool"]}`)
	b.reconnect()
	b.expectStatus("for a")
	b.expectStatus("in the params of b")
	b.expectStatus("for b")
}

func TestPhoenixOpenTabIsNotContinued(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	open := r.openPage(`{}`, `"tool"`)
	other := &phoenixPage{phoenixSocket: r.connect("alice"), ref: open.ref}
	other.request("phx_join", `{}`)
	open.answer(ws.OpPing, ws.OpPong)
	other.expectJoined()
	other.expectCategories(``)
}

func TestPhoenixRetiredCategoryDoesNotFailJoin(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	setCategories := func(extra ...status.Category) {
		r.members.mu.Lock()
		defer r.members.mu.Unlock()
		r.members.categories = append(status.DefaultCategories(), extra...)
	}
	const params = `{"categories":["old","tool"]}`
	setCategories("old")
	p := r.openPage(params, ``)
	r.disconnect(p)
	r.store("c1", "old", "last")
	setCategories()
	p.reconnect()
	p.expectStatus("last")

	fresh := r.connect("alice")
	fresh.push("phx_join", params, `"ok"`, `"ignored_categories":["old"],"subscribed":["tool"]`)
	fresh.expect("presence_state")
	r.store("c1", "tool", "one")
	p.expectStatus("one")
	fresh.expectStatus("one")
}

func TestPhoenixV1AcceptsBinaryFrames(t *testing.T) {
	t.Parallel()
	s := newPhoenixFixture(t, gateway.Options{}).connectWith("", "alice")
	testkit.Must(t, wsutil.WriteClientBinary(s.conn, []byte(`{"topic":"status:c1","event":"phx_join","payload":{},"ref":"1"}`)))
	s.expect(`"phx_reply","payload":{"status":"ok"`)
}

// After disconnect() and connect(), a page names what it wants. After Back, its join callback
// repeats the first subscription.
func TestPhoenixPageThatReconnectsItselfNamesItsCategories(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, params  string
		before, after []string // one request each; a minus unsubscribes
		want          string
		missed        []string
	}{
		{name: "another category", before: []string{`"engine"`}, after: []string{`"error"`}, want: `"error"`},
		{name: "fewer categories", before: []string{`"engine","error"`}, after: []string{`"engine"`}, want: `"engine"`, missed: []string{"engine"}},
		{name: "the first category again", before: []string{`"engine"`, `-"engine"`, `"error"`}, after: []string{`"engine"`}, want: `"engine"`},
		{name: "params", params: `"categories":["tool"]`, before: []string{`"engine"`}, after: []string{`"error"`}, want: `"tool","error"`},
		{name: "one by one", before: []string{`"info","engine","error"`}, after: []string{`"error"`, `"engine"`}, want: `"engine","error"`, missed: []string{"engine", "error"}},
		{name: "join callback", before: []string{`"engine"`, `"error"`}, after: []string{`"engine"`}, want: `"engine","error"`, missed: []string{"engine", "error"}},
		{name: "empty join callback", before: []string{``, `"engine"`}, after: []string{``}, want: `"engine"`, missed: []string{"engine"}},
		{name: "Back with params", params: `"categories":["error"]`, before: []string{`"engine"`}, want: `"error","engine"`, missed: []string{"engine", "error"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := newPhoenixFixture(t, gateway.Options{})
			p := r.openPage("{"+tt.params+"}", tt.before[0])
			for _, categories := range tt.before[1:] {
				if dropped, ok := strings.CutPrefix(categories, "-"); ok {
					p.change("unsubscribe", dropped, `"ok"`)
				} else {
					p.change("subscribe", categories, `"ok"`)
				}
			}
			p.hangUp("")
			r.store("c1", "engine", "engine")
			r.store("c1", "error", "error")
			p.phoenixSocket = r.connect("alice")
			p.request("phx_join", p.params)
			for _, categories := range tt.after {
				p.request("subscribe_categories", `{"categories":[`+categories+`]}`)
			}
			p.expectJoined()
			for i := range tt.after {
				if reply := p.expect("phx_reply"); i == len(tt.after)-1 && !strings.Contains(reply, `"subscribed":[`+tt.want+`]`) {
					t.Errorf("got %s, want the categories %s", reply, tt.want)
				}
			}
			for _, text := range tt.missed {
				p.expectStatus(text)
			}
			r.store("c1", "info", "unwanted")
			first, _, _ := strings.Cut(tt.want, ",")
			r.store("c1", strings.Trim(first, `"`), "live")
			p.expectStatus("live")
			p.expectCategories(tt.want)
		})
	}
}

func TestPhoenixPageKeepsRestoredCategoriesWhenItAddsOne(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"engine"`)
	p.hangUp("")
	r.store("c1", "engine", "missed")
	p.reconnect()
	p.expectStatus("missed")
	p.change("subscribe", `"error"`, `["engine","error"]`)
}

func TestPhoenixPageThatIsKickedRightAfterBackMissesNothing(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{"categories":["engine"]}`, `"error"`)
	p.hangUp("")
	r.store("c1", "error", "one")
	r.store("c1", "engine", "two")
	p.reconnect()
	r.disconnect(p)
	p.reconnect()
	p.expectStatus("one")
	p.expectStatus("two")
}

// RFC 6455 lets a client answer only the newest of several pings.
func TestPhoenixReplayContinuesIfOnlyNewestPingIsAnswered(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	p := r.openPage(`{}`, `"tool"`)
	r.disconnect(p)
	const count = 100
	padding := strings.Repeat("x", 30<<10)
	for i := range count {
		r.store("c1", "tool", fmt.Sprint(i, padding))
	}
	p.phoenixSocket = r.connect("alice")
	p.request("phx_join", `{}`)

	// The client answers when the server has paused.
	var mu sync.Mutex
	var newest []byte
	conn := p.conn
	pong := time.AfterFunc(time.Hour, func() {
		mu.Lock()
		defer mu.Unlock()
		_ = wsutil.WriteClientMessage(conn, ws.OpPong, newest) // otherwise the replay stops
	})
	defer pong.Stop()
	for received := 0; received < count; pong.Reset(20 * time.Millisecond) {
		f := p.readAny()
		switch text := string(f.Payload); {
		case f.Header.OpCode == ws.OpPing:
			mu.Lock()
			newest = f.Payload
			mu.Unlock()
		case strings.Contains(text, fmt.Sprintf(`"text":"%dx`, received)):
			received++
		case strings.Contains(text, "status_update"):
			t.Fatalf("got %.120s, want status %d", text, received)
		}
	}
}
