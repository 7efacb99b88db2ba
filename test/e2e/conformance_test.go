//go:build e2e

package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// conformanceCases is the behaviour that every transport must show, with the same error codes.
var conformanceCases = []struct {
	name       string
	lowLimits  bool   // run on the server with lowLimits instead of the defaults
	websockets bool   // not for SSE, which needs a connection per conversation
	only       string // "member", "link" for both kinds of link, or runLink; empty for all viewers
	builtIn    bool   // not for the directory kind token
	run        func(*conformance)
}{
	{name: "only subscribed categories are delivered", run: func(c *conformance) {
		id := c.conversation()
		tab := c.subscribed(subscribeOptions{conversation: id, categories: []string{"tool"}})
		c.publish(id, "engine", "", "other")
		c.publish(id, "tool", "", "1", "2")
		c.expect(tab, "1", "2")
	}},
	{name: "an invalid token is refused", only: "member", run: func(c *conformance) {
		tab := newTransportClient(c.t, c.transport, c.server, "no.good.token")
		c.subscribe(tab, subscribeOptions{conversation: c.conversation()}, "token_malformed")
	}},
	{name: "foreign and unknown conversations are refused alike", run: func(c *conformance) {
		own, tab := c.conversation(), c.tab()
		foreign := "foreign-" + own
		c.create(foreign)
		c.subscribe(tab, subscribeOptions{conversation: foreign}, "not_theirs")
		c.subscribe(tab, subscribeOptions{conversation: "unknown"}, "not_theirs")
		c.subscribe(tab, subscribeOptions{conversation: own}, "")
		c.publish(foreign, "engine", "", "secret")
		c.publish(own, "engine", "", "1")
		c.expect(tab, "1")
	}},
	{name: "an invalid filter is refused", run: func(c *conformance) {
		id := c.conversation()
		c.subscribe(c.tab(), subscribeOptions{conversation: id, minPriority: "highest"}, "bad_request")
		c.subscribe(c.tab(), subscribeOptions{conversation: id, conflateMillis: 60_001}, "bad_request")
	}},
	{name: "an unknown value of text is refused", run: func(c *conformance) {
		code := map[string]string{"nats": "bad_handshake", "sse": "bad_request", "phoenix": "bad_request"}[c.transport]
		id := c.conversation()
		c.subscribe(c.tab(), subscribeOptions{conversation: id, text: "whole"}, code)
		c.subscribe(c.tab(), subscribeOptions{conversation: id, text: "live", runs: "all"}, code)
	}},
	{name: "with text=live, only the subscription's own text is loaded", run: testOnlyOwnTextIsLoaded},
	{name: "with runs=live, a run arrives after each change", run: testRunArrivesAfterEachChange},
	{name: "each conversation allows ten named categories, or a wildcard", only: "member", builtIn: true, run: func(c *conformance) {
		eleven := strings.Fields("engine tool workflow progress error info a b c d e")
		ids := c.conversations(2, eleven[6:]...)
		c.subscribe(c.tab(), subscribeOptions{conversation: ids[0], categories: eleven}, "too_many_categories")
		tab := c.tab()
		for _, id := range ids {
			c.subscribe(tab, subscribeOptions{conversation: id, categories: eleven[:10]}, "")
			c.publish(id, "d", "", id)
			c.expect(tab, id)
		}
		if c.transport != "phoenix" { // it has no wildcard
			all := c.subscribed(subscribeOptions{conversation: ids[0]})
			c.publish(ids[0], "e", "", "eleventh")
			c.expect(all, "eleventh")
		}
	}},
	{name: "a limit on categories that is set also applies to a wildcard", only: "member", lowLimits: true, builtIn: true, run: func(c *conformance) {
		id := c.conversations(1, "a", "b", "c", "d", "e")[0]
		c.subscribe(c.tab(), subscribeOptions{conversation: id}, "too_many_categories")
	}},
	{name: "three tabs follow 30 conversations each", only: "member", websockets: true, run: func(c *conformance) {
		ids, tabs := c.conversations(30), []transportClient{c.tab(), c.tab(), c.tab()}
		for _, tab := range tabs {
			for _, id := range ids {
				c.subscribe(tab, subscribeOptions{conversation: id}, "")
			}
		}
		for _, id := range ids {
			c.publish(id, "info", "", id)
			for _, tab := range tabs {
				c.expect(tab, id)
			}
		}
	}},
	{name: "connections per user are limited", lowLimits: true, run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		for range 5 {
			c.subscribed(o)
		}
		c.subscribe(c.tab(), o, "too_many_connections_per_user")
	}},
	{name: "refused conversations count as grant changes", only: "member", lowLimits: true, run: func(c *conformance) {
		tab := c.tab()
		for i := range 8 {
			c.subscribe(tab, subscribeOptions{conversation: fmt.Sprint("unknown", i)}, "not_theirs")
		}
		c.subscribe(tab, subscribeOptions{conversation: "unknown"}, "too_many_grant_changes")
	}},
	{name: "loss of access ends only that conversation", only: "member", builtIn: true, run: func(c *conformance) {
		ids, tab := c.conversations(3), c.tab()
		for _, id := range ids {
			c.subscribe(tab, subscribeOptions{conversation: id}, "")
		}
		c.server.run(c.t, "conversation", "remove", ids[0], "--member", c.user)
		c.expectEnd(tab, ids[0], "access_ended")
		c.delete(tab, ids[1])
		c.publish(ids[0], "engine", "", "secret")
		c.publish(ids[2], "engine", "", "1")
		c.expect(tab, "1")
		c.subscribe(tab, subscribeOptions{conversation: ids[0]}, "not_theirs")
	}},
	{name: "a deletion is reported, and ends only that conversation", only: "member", run: func(c *conformance) {
		ids, tab := c.conversations(2), c.tab()
		c.subscribe(tab, subscribeOptions{conversation: ids[0], categories: []string{"engine"}}, "")
		c.subscribe(tab, subscribeOptions{conversation: ids[1]}, "")
		c.delete(tab, ids[0])
		c.publish(ids[1], "engine", "", "1")
		c.expect(tab, "1")
		c.subscribe(tab, subscribeOptions{conversation: ids[0]}, "not_theirs")
	}},
	{name: "a revoked token is disconnected and refused", only: "member", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		other := c.subscribed(o)
		tab := newTransportClient(c.t, c.transport, c.server, signedToken(c.t, c.server, jwt.MapClaims{"sub": c.user, "jti": c.user, "conversations": []string{o.conversation}}))
		c.subscribe(tab, o, "")
		c.server.run(c.t, "token", "revoke", "--jti", c.user)
		c.expectEnd(tab, "", "token_revoked")
		tab.disconnect()
		c.subscribe(tab, o, "token_revoked")
		c.publish(o.conversation, "engine", "", "1")
		c.expect(other, "1")
	}},
	{name: "a revoked link is disconnected and refused", only: "link", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		tab, revoked := c.subscribed(o), c.link
		c.link = c.share(o.conversation)
		other := c.subscribed(o)
		c.server.run(c.t, "share", o.conversation, "--revoke", revoked.id)
		c.expectEnd(tab, "", "token_revoked")
		tab.disconnect()
		c.subscribe(tab, o, "token_revoked")
		c.publish(o.conversation, "engine", "", "1")
		c.expect(other, "1")
	}},
	{name: "a link has only the categories of its key", only: "link", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		name := "key-" + strings.ToLower(c.link.id[:12])
		c.link = httpPublisher{c.server, "", o.conversation}.withKey(c.t, name, "--manage-conversations", "--category", "engine").newLinkTo(c.t, c.link.run)
		c.publish(o.conversation, "tool", "", "earlier")
		tab := c.subscribed(o)
		c.publish(o.conversation, "tool", "", "live")
		c.publish(o.conversation, "engine", "", "1")
		c.expect(tab, "1")
		tab.disconnect()
		c.publish(o.conversation, "tool", "", "missed")
		c.publish(o.conversation, "engine", "", "2")
		c.subscribe(tab, o, "")
		c.expectResumed(tab, []string{"1"}, "2")
		o.categories = []string{"tool"}
		c.subscribe(c.tab(), o, "not_granted")
	}},
	{name: "a link ends with its key", only: "link", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		name := "key-" + strings.ToLower(c.link.id[:12])
		c.link = httpPublisher{c.server, "", o.conversation}.withKey(c.t, name, "--manage-conversations").newLinkTo(c.t, c.link.run)
		tab := c.subscribed(o)
		c.server.run(c.t, "key", "revoke", name)
		c.expectEnd(tab, "", "token_revoked")
		tab.disconnect()
		c.subscribe(tab, o, "token_revoked")
	}},
	{name: "a link to a run gets the steps that begin later", only: runLink, run: func(c *conformance) {
		id := c.conversation()
		o := subscribeOptions{conversation: id, categories: []string{"engine"}} // without the step's events
		tab, events := c.subscribed(o), c.subscribed(subscribeOptions{conversation: id, categories: []string{"workflow"}})
		c.service(id).mustRun(c.t, "PUT", "payroll-step", `{"parent":"payroll"}`)
		c.service(id).mustRun(c.t, "PUT", "step", `{"parent":"build","queued":true}`)
		c.expect(events, "Run queued")
		publish := func(text string) {
			c.send(id, "engine", map[string]string{"run": "payroll-step", "append": "log", "text": "secret"})
			c.send(id, "engine", map[string]string{"run": "step", "append": "log", "text": text})
		}
		publish("1")
		c.expect(tab, "1")
		tab.disconnect()
		publish("2")
		c.subscribe(tab, o, "")
		publish("3")
		c.expectResumed(tab, []string{"1"}, "2", "3")
	}},
	{name: "a link ends with its conversation", only: "link", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		tab := c.subscribed(o)
		c.delete(tab, o.conversation)
		c.create(o.conversation)
		c.subscribe(tab, o, "not_theirs")
	}},
	{name: "a kicked user may reconnect", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		tab := c.subscribed(o)
		c.server.run(c.t, "session", "kick", "--user", c.user)
		c.expectEnd(tab, "", "kicked")
		tab.disconnect()
		c.subscribe(tab, o, "")
	}},
	{name: "resume delivers what was missed", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		c.publish(o.conversation, "engine", "", "earlier")
		c.awaitNodeCaughtUp()
		tab := c.subscribed(o)
		c.publish(o.conversation, "engine", "", "1", "2")
		c.expect(tab, "1", "2")
		tab.disconnect()
		c.publish(o.conversation, "engine", "", "3")
		c.publish(o.conversation, "tool", "", "4") // a category without a status so far
		c.subscribe(tab, o, "")
		c.publish(o.conversation, "engine", "", "5")
		c.expectResumed(tab, []string{"1", "2"}, "3", "4", "5")
	}},
	{name: "a slow client is disconnected and can resume", lowLimits: true, run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation()}
		slow, quick := c.subscribed(o), c.subscribed(o)
		c.publish(o.conversation, "engine", "", "first")
		c.expect(slow, "first")
		c.expect(quick, "first")
		var sent []string
		for len(c.server.sessions(c.t, "--user", c.user)) == 2 {
			if len(sent) > 1000 {
				c.t.Fatal("the slow client is still connected")
			}
			for range 40 {
				text := strconv.Itoa(len(sent)) + strings.Repeat("x", 60<<10)
				sent = append(sent, text)
				c.publish(o.conversation, "engine", "", text)
				c.expect(quick, text)
			}
		}
		seen, e := []string{"first"}, slow.next()
		for ; e.code == ""; e = slow.next() {
			seen = append(seen, e.text)
		}
		if e.code != connectionLost {
			c.t.Fatalf("the connection ended with %q", e.code)
		}
		slow.disconnect()
		c.subscribe(slow, o, "")
		c.expectResumed(slow, seen, sent[len(seen)-1:]...)
	}},
	{name: "min_priority skips lower priorities", run: func(c *conformance) {
		id := c.conversation()
		filtered, all := c.subscribed(subscribeOptions{conversation: id, minPriority: "high"}), c.subscribed(subscribeOptions{conversation: id})
		for _, priority := range []string{"low", "high", "", "normal", "urgent"} {
			c.publish(id, "engine", priority, "is "+priority)
		}
		c.expect(filtered, "is high", "is urgent")
		c.expect(all, "is low", "is high", "is ", "is normal", "is urgent")
	}},
	{name: "conflation delivers the first and the last status", run: func(c *conformance) {
		id, sent := c.conversation(), numberedTexts("step", 50)
		tab := c.subscribed(subscribeOptions{conversation: id, conflateMillis: 1000})
		c.publish(id, "progress", "", sent...)
		c.expect(tab, sent[0])
		for last, received := 0, 2; last < len(sent)-1; received++ {
			e := tab.next()
			i := slices.Index(sent, e.text)
			if i <= last || received == len(sent) {
				c.t.Fatalf("event %d is %+v, after %q", received, e, sent[last])
			}
			last = i
		}
	}},
	{name: "conflation never delays errors and urgent statuses", run: func(c *conformance) {
		id := c.conversation()
		tab := c.subscribed(subscribeOptions{conversation: id, conflateMillis: 60_000})
		c.publish(id, "engine", "", "1", "held")
		c.publish(id, "error", "", "2", "3")
		c.publish(id, "tool", "urgent", "4", "5")
		c.expect(tab, "1", "2", "3", "4", "5")
	}},
	{name: "resume applies min_priority and reports no gap", run: func(c *conformance) {
		o := subscribeOptions{conversation: c.conversation(), minPriority: "high"}
		tab := c.subscribed(o)
		publish := func(text string) {
			c.publish(o.conversation, "engine", "low", "skipped")
			c.publish(o.conversation, "engine", "high", text)
			c.publish(o.conversation, "engine", "", "skipped")
		}
		publish("1")
		c.expect(tab, "1")
		tab.disconnect()
		publish("2")
		c.subscribe(tab, o, "")
		publish("3")
		c.expectResumed(tab, []string{"1"}, "2", "3")
	}},
	{name: "resume delivers a status that conflation still held", run: func(c *conformance) {
		id := c.conversation()
		tab := c.subscribed(subscribeOptions{conversation: id, conflateMillis: 60_000})
		c.publish(id, "engine", "", "1", "held")
		c.publish(id, "error", "", "2")
		c.expect(tab, "1", "2")
		tab.disconnect()
		c.subscribe(tab, subscribeOptions{conversation: id}, "")
		c.expectResumed(tab, []string{"1", "2"}, "held")
	}},
}

// runLink is the viewer with a link to the run build. Each of its statuses is followed by a delta of the
// run payroll, and by a status that names no run.
const runLink = "link-to-run"

const lowLimits = "limits { queue: 256KB, connections_per_user: 5, connections_per_link: 5, grant_changes: 8, count_wildcards: true }\n"

func TestTransportConformance(t *testing.T) {
	t.Parallel()
	testConformance(t, false, 1)
}

func TestTransportConformanceWithAccessInToken(t *testing.T) {
	t.Parallel()
	testConformance(t, true, 1)
}

func TestTransportConformanceWithAccessInTokenOnThreeNodes(t *testing.T) {
	t.Parallel()
	testConformance(t, true, 3)
}

// startNodes starts a single server, or a cluster.
func startNodes(t *testing.T, size int, config string) (nodes []*statuswire) {
	t.Helper()
	if size == 1 {
		return []*statuswire{startStatuswire(t, "--config", writeConfig(t, config))}
	}
	for _, n := range startCluster(t, size, "--config", writeConfig(t, config)).Nodes {
		nodes = append(nodes, n.statuswire)
	}
	return nodes
}

// testConformance publishes on another node than the clients use.
func testConformance(t *testing.T, usesClaims bool, size int) {
	config := "phoenix { enabled: true }\n"
	if usesClaims {
		config += accessInToken
	}
	servers := map[bool][]*statuswire{false: startNodes(t, size, config), true: startNodes(t, size, config+lowLimits)}
	for _, viewer := range []string{"member", "link", runLink} {
		for transport := range transportClients {
			for i, test := range conformanceCases {
				isForOthers := (test.websockets && transport == "sse") || !strings.HasPrefix(viewer, test.only)
				if isForOthers || (test.builtIn && usesClaims) {
					continue
				}
				t.Run(viewer+"/"+transport+"/"+test.name, func(t *testing.T) {
					t.Parallel()
					nodes := servers[test.lowLimits]
					test.run(&conformance{
						t: t, transport: transport, server: nodes[i%size], js: serviceJetStream(t, nodes[(i+1)%size]),
						viewer: viewer, user: viewer + transport + strconv.Itoa(i), usesClaims: usesClaims,
					})
				})
			}
		}
	}
}

// conformance is one case on one transport, with its own user and conversations.
type conformance struct {
	t          *testing.T
	transport  string
	server     *statuswire
	js         nats.JetStreamContext
	user       string
	viewer     string
	link       sharedLink // to the first conversation, unless the viewer is "member"
	usesClaims bool       // the directory has the kind token
}

// create creates a conversation without the user.
func (c *conformance) create(id string) {
	if !c.usesClaims {
		c.server.run(c.t, "conversation", "create", id, "--owner", "owner")
	}
}

// conversations creates n conversations with the user as a member.
func (c *conformance) conversations(n int, categories ...string) (ids []string) {
	c.t.Helper()
	var lines strings.Builder
	for i := range n {
		ids = append(ids, fmt.Sprintf("%s-%d", c.user, i))
		_ = json.NewEncoder(&lines).Encode(map[string]any{"id": ids[i], "owner": "owner", "members": []string{c.user}, "categories": categories})
	}
	if !c.usesClaims {
		c.server.run(c.t, "conversation", "import", writeConfig(c.t, lines.String()))
	}
	if c.viewer == runLink {
		c.service(ids[0]).mustRun(c.t, "PUT", "build", `{}`)
		c.service(ids[0]).mustRun(c.t, "PUT", "payroll", `{}`)
		c.awaitNodeCaughtUp()
	}
	if c.viewer != "member" {
		c.link = c.share(ids[0])
		c.user = string(credential.LinkUser(c.link.id))
	}
	return ids
}

func (c *conformance) conversation() string { return c.conversations(1)[0] }

func (c *conformance) share(conversation string) sharedLink {
	if c.viewer == runLink {
		return c.server.share(c.t, conversation, "build")
	}
	return c.server.share(c.t, conversation)
}

func (c *conformance) service(conversation string) httpPublisher {
	token, err := keys.ReadToken(keys.Dir(c.server.DataDir), "service")
	testkit.Must(c.t, err)
	return httpPublisher{c.server, token, conversation}
}

func (c *conformance) tab() transportClient {
	if c.viewer != "member" {
		return newTransportClient(c.t, c.transport, c.server, c.link.token)
	}
	return newTransportClient(c.t, c.transport, c.server, signedToken(c.t, c.server, jwt.MapClaims{"sub": c.user, "conversations": []string{c.user + "-*"}}))
}

// delete deletes a conversation that the tab has open, and expects the notice before the end.
func (c *conformance) delete(tab transportClient, conversation string) {
	c.t.Helper()
	c.publish(conversation, "engine", "", "old")
	c.expect(tab, "old")
	c.server.run(c.t, "conversation", "delete", conversation)
	if e := tab.next(); e.code != "deleted" && e.text != deletionText {
		c.t.Fatalf("got %+v, want the notice of the deletion", e)
	}
	c.expectEnd(tab, conversation, "access_ended")
}

// subscribe checks the error code of a subscription; "" means accepted.
func (c *conformance) subscribe(tab transportClient, o subscribeOptions, want string) {
	c.t.Helper()
	if code := tab.subscribe(o); code != want {
		c.t.Fatalf("subscribe %+v: code %q, want %q", o, code, want)
	}
}

func (c *conformance) subscribed(o subscribeOptions) transportClient {
	c.t.Helper()
	tab := c.tab()
	c.subscribe(tab, o, "")
	return tab
}

func (c *conformance) publish(conversation, category, priority string, texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		status := map[string]string{"text": text}
		if priority != "" {
			status["priority"] = priority
		}
		if c.viewer != runLink {
			c.send(conversation, category, status)
			continue
		}
		status["run"] = "build"
		c.send(conversation, category, status)
		c.send(conversation, category, map[string]string{"run": "payroll", "append": category, "text": "secret"})
		c.send(conversation, category, map[string]string{"text": "secret"})
	}
}

func (c *conformance) send(conversation, category string, status map[string]string) {
	c.t.Helper()
	payload, _ := json.Marshal(status)
	if _, err := c.js.Publish("status."+conversation+"."+category, payload); err != nil {
		c.t.Fatal(err)
	}
}

// awaitNodeCaughtUp waits until the clients' node has seen the statuses published so far. Another
// node may acknowledge a status before that, and a new subscription would then still receive it.
func (c *conformance) awaitNodeCaughtUp() {
	c.t.Helper()
	witness := *c // with its own conversation, so that the case's subscriber is still the first
	witness.viewer = "member"
	witness.user = "witness-" + rand.Text()
	id := witness.conversation()
	tab := witness.subscribed(subscribeOptions{conversation: id})
	witness.publish(id, "info", "", "later")
	witness.expect(tab, "later")
}

func (c *conformance) expect(tab transportClient, texts ...string) {
	c.t.Helper()
	c.expectResumed(tab, nil, texts...)
}

// expectResumed is like expect but first skips statuses that were already seen, since delivery
// is at least once.
func (c *conformance) expectResumed(tab transportClient, seen []string, texts ...string) {
	c.t.Helper()
	for i, want := range texts {
		e := tab.next()
		for i == 0 && slices.Contains(seen, e.text) {
			e = tab.next()
		}
		if e.text != want {
			c.t.Fatalf("got status %.20q, code %q; want status %.20q", e.text, e.code, want)
		}
	}
}

// expectEnd checks why a subscription ended, or the connection if conversation is "".
func (c *conformance) expectEnd(tab transportClient, conversation, code string) {
	c.t.Helper()
	if e := tab.next(); e.code != code || conversation != "" && e.conversation != conversation {
		c.t.Fatalf("got %+v, want the end of %q with %q", e, conversation, code)
	}
}
