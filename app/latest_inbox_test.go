//go:build integration

package app_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// inbox is what a client knows from its latest feed: one line per conversation.
type inbox struct {
	mu    sync.Mutex
	lines map[string]string
	ready bool
}

func openInbox(t *testing.T, s runsServer, user adminCaller, query string) *inbox {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.app.Endpoints().HTTP+"/v1/latest"+query, nil)
	testkit.Must(t, err)
	r.Header.Set("Authorization", "Bearer "+user.token)
	resp, err := user.client.Transport.RoundTrip(r)
	testkit.Must(t, err)
	in, done := &inbox{lines: map[string]string{}}, make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		defer resp.Body.Close()
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
				in.apply(data)
			}
		}
	}()
	testkit.Eventually(t, "the feed is ready", func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		return in.ready
	})
	return in
}

func (in *inbox) apply(data []byte) {
	var e struct {
		Type, Conversation, Title, Preview string
		Runs                               []struct {
			ID, State, Title string
			CanControl       bool `json:"can_control"`
		}
	}
	_ = json.Unmarshal(data, &e) // a bad event shows as a wrong line
	in.mu.Lock()
	defer in.mu.Unlock()
	switch e.Type {
	case "ready":
		in.ready = true
	case "removed":
		delete(in.lines, e.Conversation)
	default:
		in.lines[e.Conversation] = fmt.Sprintf("%s|%s|%v", e.Title, e.Preview, e.Runs)
	}
}

// await waits until show returns want.
func (in *inbox) await(t *testing.T, want string, show func() string) {
	t.Helper()
	got := ""
	defer func() {
		if got != want {
			t.Errorf("the feed shows %q", got)
		}
	}()
	testkit.Eventually(t, want, func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		got = show()
		return got == want
	})
}

func (in *inbox) wantLine(t *testing.T, want string) {
	t.Helper()
	in.await(t, want, func() string { return in.lines["c"] })
}

func (in *inbox) wantConversations(t *testing.T, want string) {
	t.Helper()
	in.await(t, want, func() string { return strings.Join(slices.Sorted(maps.Keys(in.lines)), " ") })
}

func TestLatestFeedShowsOpenRunsAndReadablePreview(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	all, errorsOnly := openInbox(t, s, s.alice, ""), openInbox(t, s, s.bob, "?categories=error")
	want := func(line string) {
		t.Helper()
		all.wantLine(t, line)
		openInbox(t, s, s.alice, "?follow=false").wantLine(t, line)
		errorsOnly.wantLine(t, strings.ReplaceAll(line, "true", "false"))
	}
	delta := func(part, text string) {
		encoded, _ := json.Marshal(text)
		s.service.want(t, "POST /c/statuses", fmt.Sprintf(`{"category":"engine","run":"r","append":%q,"text":%s}`, part, encoded), 200, "")
	}
	want("||[]")
	s.operator.want(t, "PUT /conversations/c", `{"owner":"alice","members":["bob"],"title":"Trip"}`, 200, "")
	want("Trip||[]")
	s.service.want(t, "PUT /c/runs/r", `{"title":"Book it","controllers":["alice"]}`, 200, "")
	delta("chat", " ")
	delta("chat", `{"type":"text-delta"}`)
	want("Trip|Book it|[{r running Book it true}]")
	for _, token := range []string{"\x1b[1m[", "1/2] Two\x1b[3", "2m\n\nflights\a", " fit.\x1b[0m"} {
		delta("answer", token)
		delta("chat", "more data")
	}
	want("Trip|[1/2] Two flights fit.|[{r running Book it true}]")

	s.service.want(t, "PUT /c/runs/r/questions/q", `{"text":"\u001b[31mPay?\u001b[0m"}`, 200, "")
	s.service.want(t, "PUT /c/runs/later", `{"controllers":[]}`, 200, "")
	s.service.want(t, "POST /c/statuses", `{"category":"tool","text":"Checking seats"}`, 200, "")
	want("Trip|Pay?|[{r waiting Book it true} {later running  false}]")
	s.alice.want(t, "POST /c/runs/r/questions/q/answer", `{"value":true}`, 200, "")
	s.service.want(t, "POST /c/runs/later/end", `{"state":"completed"}`, 200, "")
	want("Trip|Checking seats|[{r running Book it true}]")

	delta("answer", strings.Repeat(" wörd", 200)+" Booked.")
	s.service.want(t, "POST /c/runs/r/end", `{"state":"completed"}`, 200, "")
	want("Trip|…" + strings.Repeat("wörd ", 30) + "Booked.|[]")
}

func TestLatestFeedKeepsWaitingAndActiveConversations(t *testing.T) {
	t.Parallel()
	var opts app.Options
	opts.Gateway.MaxLatest = 3
	s := startRunsServer(t, opts)
	for i := range 6 {
		s.operator.want(t, "POST /conversations", fmt.Sprintf(`{"id":"e%d","owner":"eve"}`, i), 201, "")
	}
	live := openInbox(t, s, s.eve, "?categories=info")
	want := func(conversations string) {
		t.Helper()
		live.wantConversations(t, conversations)
		openInbox(t, s, s.eve, "?follow=false").wantConversations(t, conversations)
	}
	publish := func(conversations ...string) {
		for _, c := range conversations {
			s.service.want(t, "POST /"+c+"/statuses", `{"category":"tool","text":"x"}`, 200, "")
		}
	}
	want("e3 e4 e5")
	s.service.want(t, "PUT /e0/runs/r", "", 200, "")
	s.service.want(t, "PUT /e0/runs/r/questions/q", `{"text":"Go?"}`, 200, "")
	want("e0 e4 e5")
	publish("e3", "e2", "e1")
	want("e0 e1 e2")
	s.eve.want(t, "POST /e0/runs/r/questions/q/answer", `{"value":true}`, 200, "")
	publish("e5", "e4", "e3")
	want("e3 e4 e5")
	s.operator.want(t, "PUT /conversations/c/members/eve", "", 200, "")
	live.wantConversations(t, "c e3 e4")
}
