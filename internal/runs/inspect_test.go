package runs_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// inspect returns an operator's list of all conversations, read in pages of two.
func (s *server) inspect(fields string) (all []status.Run) {
	s.t.Helper()
	for cursor := ""; ; {
		data, refusal := s.Inspect(s.t.Context(), "", fmt.Appendf(nil, `{"op":"list","limit":2,"cursor":%q,%s}`, cursor, fields))
		s.check(fields, refusal, nil)
		var page struct {
			Runs []status.Run
			Next string
		}
		testkit.Must(s.t, json.Unmarshal(data, &page))
		all, cursor = append(all, page.Runs...), page.Next
		if cursor == "" {
			return all
		}
	}
}

func (s *server) wantListed(fields, want string) {
	s.t.Helper()
	var ids []string
	for _, run := range s.inspect(fields) {
		ids = append(ids, run.ID)
	}
	if got := strings.Join(ids, " "); got != want {
		s.t.Errorf("%s lists %q, want %q", fields, got, want)
	}
}

func (s *server) runCounts() (counts map[string]int) {
	s.t.Helper()
	data, refusal := s.Inspect(s.t.Context(), "", []byte(`{"op":"list","counts":true}`))
	s.check("counts", refusal, nil)
	testkit.Must(s.t, json.Unmarshal(data, &counts))
	return counts
}

func TestCountsAreTheLengthsOfTheirLists(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	want := func(open, queued, waiting, failed int) {
		t.Helper()
		want := map[string]int{"open": open, "queued": queued, "waiting": waiting, "silent": 0, "failed": failed}
		if got := s.runCounts(); !maps.Equal(got, want) {
			t.Errorf("the counts are %v, want %v", got, want)
		}
		for name, fields := range map[string]string{
			"open": `"state":"running,waiting"`, "queued": `"state":"queued"`, "waiting": `"state":"waiting"`,
			"silent": `"silent":true`, "failed": `"state":"failed,timed_out","ended_within":"24h"`,
		} {
			if got := len(s.inspect(fields)); got != want[name] {
				t.Errorf("%d runs are listed as %s, want %d", got, name, want[name])
			}
		}
	}
	want(0, 0, 0, 0)
	for _, s.c = range []status.ConversationID{"a", "b"} {
		s.do("", nil, `{"op":"start","run":"job","queued":true}`)
		s.do("", nil, `{"op":"start","run":"step","parent":"job","queued":true}`)
		for _, id := range []string{"running", "waiting", "failed", "completed"} {
			s.do("", nil, `{"op":"start","run":%q,"timeout":"1h","attempt":1}`, id)
		}
		s.do("", nil, `{"op":"ask","run":"waiting","question":"q","text":"Go?"}`)
		s.do("", nil, `{"op":"end","run":"failed","state":"failed"}`)
		s.do("", nil, `{"op":"end","run":"completed","state":"completed"}`)
	}
	s.do("", nil, `{"op":"start","run":"late","timeout":"100ms"}`)
	testkit.Eventually(t, "the run times out", func() bool { return s.get("late").State == status.RunTimedOut })
	want(8, 4, 2, 3)
	s.restart()
	want(8, 4, 2, 3)
	s.do("", nil, `{"op":"start","run":"failed","timeout":"1h","attempt":2}`)
	_, refusal := s.DeleteRun(t.Context(), s.c, "late")
	s.check("delete", refusal, nil)
	want(9, 4, 2, 1)
	s.wantListed(`"ended_within":"1ns"`, "")
}

func TestStepsAreListedOldestFirstOverPages(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"job","queued":true}`)
	for id := range strings.FieldsSeq("e a d b c") {
		s.do("", nil, `{"op":"start","run":%q,"parent":"job","queued":true}`, id)
	}
	var page struct {
		Runs []status.Run
		Next string
	}
	for _, want := range []string{"ea", "db", "c"} {
		request := fmt.Appendf(nil, `{"op":"list","parent":"job","oldest_first":true,"limit":2,"cursor":%q}`, page.Next)
		data, refusal := s.Inspect(t.Context(), s.c, request)
		s.check("list", refusal, nil)
		testkit.Must(t, json.Unmarshal(data, &page))
		got := ""
		for _, run := range page.Runs {
			got += run.ID
		}
		if got != want {
			t.Errorf("a page has the steps %q, want %q", got, want)
		}
	}
}

func TestSearchFindsRunsByIDTitleAndConversation(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.c = "Billing"
	s.do("", nil, `{"op":"start","run":"old","title":"ÜBERWEISUNG οδός"}`)
	s.do("", nil, `{"op":"end","run":"old","state":"completed"}`)
	s.c = "c"
	s.do("", nil, `{"op":"start","run":"Import-7","queued":true}`)
	s.do("", nil, `{"op":"start","run":"rows","parent":"Import-7","title":"Import rows","timeout":"1h"}`)
	s.do("", nil, `{"op":"start","run":"mail","parent":"Import-7","title":"Send the bill","timeout":"1h"}`)
	s.restart()
	for fields, want := range map[string]string{
		`"q":"überweisung ΟΔΌΣ"`:         "old",
		`"q":"BILL"`:                     "mail old",
		`"q":"bill","state":"completed"`: "old",
		`"q":"iMPORT"`:                   "rows Import-7",
		`"q":"absent"`:                   "",
		`"nested":true`:                  "Import-7 old",
		`"nested":true,"q":"send"`:       "mail",
	} {
		s.wantListed(fields, want)
	}
	for _, fields := range []string{`"ended_within":"soon"`, `"ended_within":"-1h"`, `"nested":true,"parent":"Import-7"`, `"silent":"yes"`} {
		_, refusal := s.Inspect(t.Context(), "", []byte(`{"op":"list",`+fields+`}`))
		s.check(fields, refusal, status.ErrBadRequest)
	}
	s.do("alice", status.ErrBadRequest, `{"op":"list","counts":true}`)
}

func TestOperatorsListHasTheMessageOfAnError(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for i, c := range []struct{ sent, want string }{
		{`"disk full"`, `"disk full"`},
		{`{"type":"OSError","message":"disk full"}`, `"disk full"`},
		{`{"message":7}`, `"{\"message\":7}"`},
		{`"` + strings.Repeat("é", 300) + `"`, `"` + strings.Repeat("é", 100) + `…"`},
		{`null`, ``},
	} {
		s.do("", nil, `{"op":"start","run":%d}`, i)
		s.do("", nil, `{"op":"end","run":%d,"state":"failed","error":%s}`, i, c.sent)
		if got := string(s.inspect(`"state":"failed"`)[0].Error); got != c.want {
			t.Errorf("the error %s is listed as %s, want %s", c.sent, got, c.want)
		}
	}
	if list, _ := s.try("alice", `{"op":"list"}`); strings.Contains(string(list), "disk full") {
		t.Errorf("a user's list has errors: %s", list)
	}
}
