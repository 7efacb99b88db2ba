//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// wantReply sends a request, and checks that the reply contains part.
func wantReply(t *testing.T, nc *nats.Conn, subject, body, part string) {
	t.Helper()
	if m, err := nc.Request(subject, []byte(body), testkit.WaitLimit); err != nil {
		t.Errorf("%s %s: %v", subject, body, err)
	} else if !strings.Contains(string(m.Data), part) {
		t.Errorf("%s %s: got %s, want %s", subject, body, m.Data, part)
	}
}

// testRecreation deletes conversations through one node, creates them again through another, and
// publishes through a third.
func testRecreation(t *testing.T, deleteOn, createOn, publishOn *statuswire) {
	deleter, creator, service := connectAs(t, deleteOn, "operator"), connectAs(t, createOn, "operator"), connectAs(t, publishOn, "service")
	remove := func(t *testing.T, c string) {
		wantReply(t, deleter, "admin.conversation.delete", fmt.Sprintf(`{"id":%q}`, c), `"purged"`)
	}
	create := func(t *testing.T, verb, c string) {
		wantReply(t, creator, "admin.conversation."+verb, fmt.Sprintf(`{"id":%q,"owner":"alice"}`, c), `"created"`)
	}
	publish := func(t *testing.T, c, text string) {
		wantReply(t, service, "status."+c+".engine", fmt.Sprintf(`{"id":"1","text":%q}`, text), `"seq"`)
	}

	t.Run("statuses that are still queued", func(t *testing.T) {
		p := newHTTPPublisher(t, publishOn, "queued")
		publish(t, "queued", "old")
		for range 50_000 {
			testkit.Must(t, service.Publish("status.queued.engine", []byte(`{"text":"old"}`)))
		}
		testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))
		remove(t, "queued")
		create(t, "create", "queued")
		publish(t, "queued", "new")
		p.awaitTexts(t, "new")
	})

	t.Run("ids", func(t *testing.T) {
		p := newHTTPPublisher(t, publishOn, "ids")
		for _, verb := range []string{"create", "put", "import", "put"} {
			for range 2 {
				publish(t, "ids", verb)
				p.wantPostCode(t, 200, `{"category":"engine","text":"keyed"}`, "Idempotency-Key: k")
				wantReply(t, creator, "admin.conversation.add", `{"id":"ids","member":"bob"}`, "bob")
			}
			p.awaitTexts(t, verb, "keyed")
			remove(t, "ids")
			create(t, verb, "ids")
		}
	})

	t.Run("an open HTTP stream", func(t *testing.T) {
		p := newHTTPPublisher(t, publishOn, "stream")
		const line = `{"category":"engine","text":"old"}` + "\n"
		stream := p.stream(t)
		testkit.Must(t, stream.chunk(line))
		p.awaitTexts(t, "old")
		remove(t, "stream")
		create(t, "put", "stream")
		testkit.Must(t, stream.chunk(line))
		_ = stream.chunk("") // the server may have replied already
		if reply := stream.reply(t); !strings.Contains(reply.Error.Description, "deleted") {
			t.Errorf("got %v", reply)
		}
		p.awaitTexts(t)
	})

	t.Run("a creation during the deletion", func(t *testing.T) {
		p := newHTTPPublisher(t, publishOn, "race")
		for round := range 5 {
			var deletion sync.WaitGroup
			deletion.Go(func() { remove(t, "race") })
			for created := false; !created && !t.Failed(); {
				m, err := creator.Request("admin.conversation.put", []byte(`{"id":"race","owner":"alice"}`), testkit.WaitLimit)
				testkit.Must(t, err)
				created = strings.Contains(string(m.Data), `"result":"created"`)
			}
			publish(t, "race", fmt.Sprint(round))
			wantReply(t, service, "status.race._run", `{"op":"start","run":"r"}`, `"running"`)
			deletion.Wait()
			wantReply(t, service, "status.race._run", `{"op":"end","run":"r","state":"completed"}`, `"completed"`)
			p.awaitTexts(t, fmt.Sprint(round), "Run started", "Run completed")
		}
	})
}

// awaitTexts is wantTexts for a node whose replica may lag.
func (p httpPublisher) awaitTexts(t *testing.T, want ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("the history has ", want), func() bool {
		got, _, _ := p.texts(t)
		return len(got) >= len(want)
	})
	p.wantTexts(t, want...)
}

func TestRecreatedConversationIsSeparate(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	testRecreation(t, s, s, s)
}

func TestRecreatedConversationIsSeparateInCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader(t, "STATUS")
	followers := c.others(leader)
	testRecreation(t, followers[0].statuswire, leader.statuswire, followers[1].statuswire)
}

func TestRecreatedConversationDetectsDuplicatesAfterRestore(t *testing.T) {
	t.Parallel()
	s, file := startStatuswire(t), filepath.Join(t.TempDir(), "backup")
	s.run(t, "conversation", "create", "c", "--owner", "bob")
	s.run(t, "conversation", "delete", "c")
	s.run(t, "conversation", "create", "c", "--owner", "alice")
	wantReply(t, connectAs(t, s, "service"), "status.c.engine", `{"id":"1","text":"x"}`, `"seq"`)
	s.run(t, "backup", file)
	dir := t.TempDir()
	copyKeys(t, s.DataDir, dir)
	restored := startStatuswireIn(t, dir)
	restored.run(t, "restore", file)
	wantReply(t, connectAs(t, restored, "service"), "status.c.engine", `{"id":"1","text":"x"}`, `"duplicate"`)
}

func TestRecreatedExternalConversationHasItsOwnIDs(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, "directory { kind: nats }"))
	s.run(t, "key", "create", "app", "--role", "responder")
	var deleted atomic.Bool
	app, service := connectAs(t, s, "app"), connectAs(t, s, "service")
	_, err := app.Subscribe("directory.check", func(m *nats.Msg) { _ = m.Respond(fmt.Appendf(nil, `{"allowed":%t}`, !deleted.Load())) })
	testkit.Must(t, err)
	testkit.Must(t, app.FlushTimeout(testkit.WaitLimit))
	for _, text := range []string{"first", "second", "third"} {
		body := fmt.Sprintf(`{"id":"1","text":%q}`, text)
		testkit.Eventually(t, "the conversation is found", func() bool {
			m, err := service.Request("status.c.engine", []byte(body), testkit.WaitLimit)
			return err == nil && strings.Contains(string(m.Data), `"seq"`)
		})
		wantReply(t, service, "status.c.engine", body, `"duplicate"`)
		httpPublisher{s: s, conversation: "c"}.wantTexts(t, text)
		deleted.Store(true)
		s.run(t, "conversation", "delete", "c")
		deleted.Store(false)
		testkit.Must(t, app.Publish("directory.changed", []byte(`{"conversation":"c"}`)))
	}
}

// A purge that empties a block with tombstones leaves its messages on disk for up to a second.
func TestRecreatedConversationIsEmptyAfterCrash(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	older, big := newHTTPPublisher(t, s, "older"), newHTTPPublisher(t, s, "big")
	kept := newHTTPPublisher(t, s, "kept")
	kept.wantPostCode(t, 200, `{"category":"engine","text":"kept"}`)
	older.wantPostCode(t, 200, `{"category":"engine","text":"older"}`)
	large := fmt.Sprintf(`{"category":"engine","text":"secret","data":{"filler":%q}}`, strings.Repeat("x", 60_000))
	operator := connectAs(t, s, "operator")
	for i := range 300 {
		if i == 200 { // in the second block
			wantReply(t, operator, "admin.conversation.delete", `{"id":"older"}`, `"purged":1`)
		}
		big.wantPostCode(t, 200, large)
	}
	kept.wantPostCode(t, 200, `{"category":"engine","text":"kept too"}`)
	wantReply(t, operator, "admin.conversation.delete", `{"id":"big"}`, `"purged":300`)
	wantReply(t, operator, "admin.conversation.create", `{"id":"big","owner":"alice"}`, `"created"`)
	s.Kill()
	s = startStatuswireIn(t, s.DataDir)

	big.s, kept.s = s, s
	big.wantTexts(t)
	big.wantPostCode(t, 200, `{"category":"engine","text":"new"}`)
	big.awaitTexts(t, "new")
	kept.awaitTexts(t, "kept", "kept too")
}

func TestRestoreUndoesTheDeletionOfAnExternalConversationOnlyIfNamed(t *testing.T) {
	t.Parallel()
	s, file := startStatuswire(t, "--config", writeConfig(t, "directory { kind: nats }")), filepath.Join(t.TempDir(), "backup")
	s.run(t, "key", "create", "app", "--role", "responder")
	var deleted atomic.Bool
	app := connectAs(t, s, "app")
	_, err := app.Subscribe("directory.check", func(m *nats.Msg) { _ = m.Respond(fmt.Appendf(nil, `{"allowed":%t}`, !deleted.Load())) })
	testkit.Must(t, err)
	testkit.Must(t, app.FlushTimeout(testkit.WaitLimit))
	wantReply(t, connectAs(t, s, "service"), "status.c.engine", `{"text":"saved"}`, `"seq"`)
	s.run(t, "backup", file)
	deleted.Store(true)
	s.run(t, "conversation", "delete", "c")
	deleted.Store(false)
	testkit.Must(t, app.Publish("directory.changed", []byte(`{"conversation":"c"}`)))
	wantContains(t, "the restore", s.run(t, "restore", file), "not restored: 1 conversations")
	httpPublisher{s: s, conversation: "c"}.wantTexts(t)
	s.run(t, "restore", file, "--bring-back", "conversation:c")
	httpPublisher{s: s, conversation: "c"}.wantTexts(t, "saved")
}
