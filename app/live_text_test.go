package app_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	chatID          = "chat"
	chatAnswers     = 20
	deltasPerAnswer = 200
	deltaText       = "some words of an answer "
)

// writeChat stores the answers, and then a status that ends the history. It returns the token of a link.
func (s sharedLogs) writeChat() (token string) {
	testkit.Must(s.tb, requestInto(nil, s.operator, "admin.conversation.create", `{"id":%q,"owner":"alice"}`, chatID))
	var link struct{ Token string }
	testkit.Must(s.tb, requestInto(&link, s.operator, "admin.conversation.share", `{"id":%q}`, chatID))
	send := func(category status.Category, format string, args ...any) {
		testkit.Must(s.tb, requestInto(nil, s.service, status.Subject(chatID, category), format, args...))
	}
	for i := range chatAnswers {
		send("info", `{"text":"Question %d"}`, i)
		send(status.RunRequests, `{"op":"start","run":"answer-%d"}`, i)
		for range deltasPerAnswer {
			send("engine", `{"run":"answer-%d","append":"answer","text":%q}`, i, deltaText)
		}
		send(status.RunRequests, `{"op":"end","run":"answer-%d","state":"completed"}`, i)
	}
	send("error", `{"text":"last"}`)
	return link.Token
}

// openChat reads the history, and returns the bytes of text that textOf has found in its messages.
func (s sharedLogs) openChat(query string, textOf func(*nats.Conn, *nats.Msg) int) (bytes int) {
	nc, err := nats.Connect(s.address, nats.ProxyPath("/?history=200&"+query), nats.Token(s.token), nats.NoReconnect())
	testkit.Must(s.tb, err)
	defer nc.Close()
	sub, err := nc.SubscribeSync(status.ConversationSubjects(chatID))
	testkit.Must(s.tb, err)
	for {
		m, err := sub.NextMsg(testkit.WaitLimit)
		testkit.Must(s.tb, err)
		bytes += textOf(nc, m)
		if m.Subject == status.Subject(chatID, "error") {
			return bytes
		}
	}
}

func (s sharedLogs) openWithLiveText() int {
	return s.openChat("text=live&runs=live", func(_ *nats.Conn, m *nats.Msg) int {
		if m.Header.Get(status.HeaderText) == "" {
			return 0
		}
		_, text, _ := status.RunFieldsOf(m.Data).Delta()
		return len(text)
	})
}

// openWithRequests is what a page must do without text=live.
func (s sharedLogs) openWithRequests() int {
	subject := status.EdgeSubject(chatID, status.EdgeRun)
	known := map[string]bool{"": true}
	return s.openChat("deltas=false", func(nc *nats.Conn, m *nats.Msg) int {
		if m.Header.Get("Status-History") != "" {
			testkit.Must(s.tb, requestInto(nil, nc, subject, `{"op":"list","state":"running,waiting","limit":100}`))
		}
		id := status.RunFieldsOf(m.Data).Run
		if known[id] {
			return 0
		}
		known[id] = true
		var run status.Run
		testkit.Must(s.tb, requestInto(&run, nc, subject, `{"op":"get","run":%q}`, id))
		return len(run.Parts["answer"])
	})
}

// BenchmarkOpenChat compares two ways to open a chat of 20 answers, in turns.
func BenchmarkOpenChat(b *testing.B) {
	s := newSharedLogs(b)
	s.token = s.writeChat()
	var took [2]time.Duration
	for b.Loop() {
		for i, open := range []func() int{s.openWithRequests, s.openWithLiveText} {
			startedAt := time.Now()
			if got, want := open(), chatAnswers*deltasPerAnswer*len(deltaText); got != want {
				b.Fatalf("the page has %d bytes of text, want %d", got, want)
			}
			took[i] += time.Since(startedAt)
		}
	}
	for i, way := range []string{"requests", "live"} {
		b.ReportMetric(1000*took[i].Seconds()/float64(b.N), fmt.Sprint("ms/", way))
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
}
