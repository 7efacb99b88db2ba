//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// textMessage is the payload of a message of text=live.
type textMessage struct {
	Run, Append, Text string
	Replace           bool
	Omitted           int
}

// nextOf skips statuses, and decodes the next message of text=live, which must have the code.
func nextOf[T any](c *conformance, tab transportClient, code string) (payload T) {
	c.t.Helper()
	e := tab.next()
	for e.code == "" {
		e = tab.next()
	}
	if e.code != code {
		c.t.Fatalf("got %q with %s, want %q", e.code, e.payload, code)
	}
	testkit.Must(c.t, json.Unmarshal(e.payload, &payload))
	return payload
}

func (c *conformance) expectText(tab transportClient, want textMessage) {
	c.t.Helper()
	if got := nextOf[textMessage](c, tab, "text"); got != want {
		c.t.Fatalf("got the text %+v, want %+v", got, want)
	}
}

func testOnlyOwnTextIsLoaded(c *conformance) {
	id := c.conversation()
	service := c.service(id)
	service.mustRun(c.t, "PUT", "build", `{}`)
	c.send(id, "engine", map[string]string{"run": "build", "append": "answer", "text": "Hel"})
	c.send(id, "tool", map[string]string{"run": "build", "append": "log", "text": "secret"})
	if c.viewer == runLink {
		c.send(id, "engine", map[string]string{"run": "payroll", "append": "answer", "text": "secret"})
	}
	tab := c.subscribed(subscribeOptions{conversation: id, categories: []string{"engine"}, text: "live"})
	c.expectText(tab, textMessage{Run: "build", Append: "answer", Text: "Hel", Replace: true})

	c.send(id, "tool", map[string]string{"run": "build", "append": "log", "text": "secret"})
	c.send(id, "engine", map[string]string{"run": "build", "append": "answer", "text": "lo", "replace": "true", "omitted": "own"})
	c.expectText(tab, textMessage{Run: "build", Append: "answer", Text: "lo"})
	service.mustRun(c.t, "PUT", "build", `{"attempt":2}`)
	c.expectText(tab, textMessage{Run: "build", Append: "answer", Replace: true})
	c.send(id, "engine", map[string]string{"run": "build", "attempt": "2", "text": "end"})
	c.expect(tab, "end")
}

func testRunArrivesAfterEachChange(c *conformance) {
	id := c.conversation()
	service := c.service(id)
	service.mustRun(c.t, "PUT", "build", `{}`)
	tab := c.subscribed(subscribeOptions{conversation: id, categories: []string{"workflow"}, text: "live", runs: "live"})
	if run := nextOf[status.Run](c, tab, "run"); run.ID != "build" || run.State != status.RunRunning {
		c.t.Fatalf("the first run is %+v", run)
	}
	service.mustRun(c.t, "PUT", "build/questions/go", `{"text":"Go on?"}`)
	if run := nextOf[status.Run](c, tab, "run"); run.Questions["go"].Text != "Go on?" || run.Controllers != nil {
		c.t.Fatalf("after the question, the run is %+v", run)
	}
	service.mustRun(c.t, "POST", "build/end", `{"state":"failed","error":"No luck.","internal_error":"secret"}`)
	if run := nextOf[status.Run](c, tab, "run"); string(run.Error) != `"No luck."` {
		c.t.Fatalf("after the end, the run is %+v", run)
	}
}

// A page's text is always the run's text so far, or its marked tail. It is whole when nothing is on its way.
func TestTransportConformanceOfLiveText(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]string{"default": "", "short retention": "retention { max_per_subject: 12 }\n"} {
		server := startNodes(t, 1, "phoenix { enabled: true }\nlimits { subscription_changes: 10000 }\n"+config)[0]
		for transport := range transportClients {
			for seed := range uint64(3) {
				t.Run(fmt.Sprintf("%s/%s/%d", name, transport, seed), func(t *testing.T) {
					t.Parallel()
					c := &conformance{
						t: t, transport: transport, server: server, js: serviceJetStream(t, server),
						viewer: "member", user: fmt.Sprint(transport, seed),
					}
					newTextTrial(c, seed).play()
				})
			}
		}
	}
}

type partKey struct{ run, part string }

// partCategories are the parts of a textTrial.
var partCategories = map[string]string{"answer": "engine", "thought": "engine", "log": "tool"}

// textTrial is a worker and a page, which take turns at random.
type textTrial struct {
	*conformance
	random  *rand.Rand
	options subscribeOptions
	hasLog  bool

	runs     int
	attempts map[string]int       // of the open runs
	versions map[partKey][]string // every text that a part has had; the last is current
	syncs    int

	page     transportClient
	shown    map[partKey]textMessage
	expected map[string]bool // the runs that the page must show
}

func newTextTrial(c *conformance, seed uint64) *textTrial {
	categories := [][]string{{"engine", "tool", "workflow"}, {"engine", "tool"}, {"engine", "tool", "workflow"}}[seed%3]
	if c.transport != "phoenix" && seed%3 == 0 {
		categories = nil
	}
	return &textTrial{
		conformance: c,
		random:      rand.New(rand.NewPCG(seed, 137)),
		options:     subscribeOptions{conversation: c.conversation(), categories: categories, text: "live"},
		hasLog:      seed%3 == 0,
		attempts:    map[string]int{},
		versions:    map[partKey][]string{},
	}
}

func (x *textTrial) play() {
	const steps = 150
	x.reload()
	for step := range steps {
		if len(x.attempts) == 0 {
			x.start()
		}
		open := slices.Sorted(maps.Keys(x.attempts))
		key := partKey{open[x.random.IntN(len(open))], slices.Sorted(maps.Keys(partCategories))[x.random.IntN(len(partCategories))]}
		switch n := x.random.IntN(100); {
		case x.hasLog && step == steps/2:
			x.writeLog()
		case n < 5:
			x.start()
		case n < 9:
			x.end(key.run)
		case n < 15:
			x.restart(key.run, n < 11)
		case n < 21:
			x.replace(key, strings.Repeat("new ", x.random.IntN(3)))
		case n < 26:
			x.write(key, `\ud83d`, "", "")
			x.write(key, `\ude00!`, "😀!", "")
		case n < 31:
			x.reload()
		case n < 39:
			x.reconnect(func() { x.absence(key, n%2 == 0) })
		case n < 49:
			x.catchUp()
		default:
			text := fmt.Sprintf("é%d ", step)
			x.write(key, text, text, "")
		}
	}
	x.catchUp()
}

func (x *textTrial) start() (id string) {
	x.runs++
	id = fmt.Sprint("r", x.runs)
	x.service(x.options.conversation).mustRun(x.t, "PUT", id, `{"replace":true}`)
	x.attempts[id] = 1
	x.expected[id] = true
	return id
}

func (x *textTrial) end(id string) {
	x.service(x.options.conversation).mustRun(x.t, "POST", id+"/end", fmt.Sprintf(`{"state":"completed","attempt":%d}`, x.attempts[id]))
	delete(x.attempts, id)
}

func (x *textTrial) restart(id string, resumes bool) {
	x.attempts[id]++
	for key, versions := range x.versions {
		if key.run == id && !resumes {
			x.versions[key] = append(versions, "")
		}
	}
	x.service(x.options.conversation).mustRun(x.t, "PUT", id, fmt.Sprintf(`{"replace":true,"attempt":%d,"resume":%t}`, x.attempts[id], resumes))
}

func (x *textTrial) replace(key partKey, text string) {
	x.versions[key] = append(x.versions[key], "")
	x.write(key, text, text, `,"replace":true`)
}

// write sends escaped as JSON, which adds text to the part.
func (x *textTrial) write(key partKey, escaped, text, fields string) {
	x.t.Helper()
	if x.versions[key] == nil {
		x.versions[key] = []string{""}
	}
	x.versions[key][len(x.versions[key])-1] += text
	payload := fmt.Sprintf(`{"run":%q,"attempt":%d,"append":%q,"text":"%s"%s}`, key.run, x.attempts[key.run], key.part, escaped, fields)
	_, err := x.js.Publish("status."+x.options.conversation+"."+partCategories[key.part], []byte(payload))
	testkit.Must(x.t, err)
}

// writeLog writes 4 MB, which the page does not read meanwhile.
func (x *textTrial) writeLog() {
	key := partKey{x.start(), "log"}
	for i := range 80 {
		line := fmt.Sprintf("%d %s", i, strings.Repeat("ü", 25_000))
		x.write(key, line+`\n`, line+"\n", "")
	}
	x.catchUp()
	x.reload()
}

// absence writes more than a short retention keeps. The run then ends, or begins again without text.
func (x *textTrial) absence(key partKey, ends bool) {
	for i := range x.random.IntN(30) {
		x.write(key, fmt.Sprint(i), fmt.Sprint(i), "")
	}
	if !ends {
		x.restart(key.run, false)
		return
	}
	x.end(key.run)
	for i := range x.random.IntN(15) {
		x.publish(x.options.conversation, "engine", "", fmt.Sprint(i))
		x.publish(x.options.conversation, "workflow", "", fmt.Sprint(i))
	}
}

func (x *textTrial) reload() {
	if x.page != nil {
		x.page.disconnect()
	}
	x.shown = map[partKey]textMessage{}
	x.expected = map[string]bool{}
	for id := range x.attempts {
		x.expected[id] = true
	}
	for i := 1; i <= x.runs && x.transport == "nats"; i++ { // it has a history
		x.expected[fmt.Sprint("r", i)] = true
	}
	x.page = x.subscribed(x.options)
	if x.transport != "nats" {
		x.catchUp() // a run that ends before it is listed is no longer open
	}
}

func (x *textTrial) reconnect(meanwhile func()) {
	for _, e := range x.page.cut() {
		x.apply(e)
	}
	meanwhile()
	x.subscribe(x.page, x.options, "")
}

// catchUp reads until the page has a new status of each category, and then compares all texts.
func (x *textTrial) catchUp() {
	x.t.Helper()
	x.syncs++
	awaited := map[string]bool{}
	for _, category := range []string{"engine", "tool"} {
		text := fmt.Sprint("sync ", category, x.syncs)
		awaited[text] = true
		x.publish(x.options.conversation, category, "", text)
	}
	for len(awaited) > 0 {
		e := x.page.next()
		delete(awaited, e.text)
		if !x.apply(e) {
			x.reconnect(func() {})
		}
	}
	for key, versions := range x.versions {
		shown, isShown := x.shown[key]
		if want := versions[len(versions)-1]; (isShown || x.expected[key.run]) && shown.Omitted+len(shown.Text) != len(want) || !strings.HasSuffix(want, shown.Text) {
			x.t.Fatalf("%v: the page shows %.200q after %d omitted bytes, want %.200q", key, shown.Text, shown.Omitted, want)
		}
	}
}

// apply does what a page does. It returns false if the connection has ended.
func (x *textTrial) apply(e clientEvent) (isConnected bool) {
	x.t.Helper()
	if e.code != "text" {
		return slices.Contains([]string{"", "gap", "truncated"}, e.code)
	}
	var m textMessage
	testkit.Must(x.t, json.Unmarshal(e.payload, &m))
	key := partKey{m.Run, m.Append}
	shown, isShown := x.shown[key]
	switch {
	case m.Replace:
		shown = m
	case !isShown:
		x.t.Fatalf("%v: the first message does not replace: %+v", key, m)
	default:
		shown.Text += m.Text
	}
	x.shown[key] = shown
	isSoFar := func(version string) bool {
		return shown.Omitted <= len(version) && strings.HasPrefix(version[shown.Omitted:], shown.Text)
	}
	if !slices.ContainsFunc(x.versions[key], isSoFar) {
		x.t.Fatalf("%v: the page shows %.200q after %d omitted bytes, which the run has never had", key, shown.Text, shown.Omitted)
	}
	if shown.Omitted > 0 && key.part != "log" {
		x.t.Fatalf("%v: %d bytes of a short text are omitted", key, shown.Omitted)
	}
	return true
}

func TestLiveTextOfALinkHasOnlyItsCategories(t *testing.T) {
	t.Parallel()
	s := startNodes(t, 1, "phoenix { enabled: true }\n")[0]
	service := newHTTPPublisher(t, s, "c1")
	link := service.withKey(t, "app", "--manage-conversations", "--category", "engine", "--category", "workflow").newLink(t)
	c := &conformance{t: t, server: s, js: serviceJetStream(t, s), viewer: "member"}
	service.mustRun(t, "PUT", "r", `{}`)
	c.send("c1", "tool", map[string]string{"run": "r", "append": "emptied", "text": "secret"})
	service.mustRun(t, "PUT", "r", `{"attempt":2}`)
	write := func(category, part, text string) {
		service.wantPostCode(t, 200, fmt.Sprintf(`{"category":%q,"run":"r","attempt":2,"append":%q,"text":%q}`, category, part, text))
	}
	write("tool", "log", "secret")
	write("tool", "mixed", "secret")
	write("engine", "answer", "Hello")
	var tabs []transportClient
	for transport := range transportClients {
		tab := newTransportClient(t, transport, s, link.token)
		c.subscribe(tab, subscribeOptions{conversation: "c1", text: "live"}, "")
		c.expectText(tab, textMessage{Run: "r", Append: "answer", Text: "Hello", Replace: true})
		tabs = append(tabs, tab)
	}
	write("tool", "log", "secret")
	write("engine", "mixed", "public")
	for _, tab := range tabs {
		m := nextOf[textMessage](c, tab, "text")
		if m.Append == "answer" { // the run was loaded again
			m = nextOf[textMessage](c, tab, "text")
		}
		if want := (textMessage{Run: "r", Append: "mixed", Text: "public", Replace: true, Omitted: len("secret")}); m != want {
			t.Errorf("got %+v, want %+v", m, want)
		}
	}
}
