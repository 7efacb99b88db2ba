package runs_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestEvictionStartsWithLargestConversation(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{StorageBytes: 400_000})
	text := strings.Repeat("x", 18_000)
	s.complete("oldest", text)
	s.c = "large"
	for i := range 15 {
		s.Elapse(time.Hour)
		s.complete(strconv.Itoa(i), text)
	}
	testkit.Eventually(t, "the first run is evicted", func() bool { return s.count("run.large.0.*") == 0 })
	if got := s.list(""); len(got) != 14 || s.Stats().Evicted != 1 {
		t.Errorf("%v are left after %d evictions", got, s.Stats().Evicted)
	}
	s.c = "c"
	if s.get("oldest").Parts["a"] != text {
		t.Error("the small conversation lost its text")
	}

	s.opts.StorageBytes = 30_000
	s.restart()
	s.do("", nil, `{"op":"start","run":"new"}`)
	if n := s.Victims(); n != 0 {
		t.Errorf("a lower setting would evict %d runs", n)
	}
}

func TestEvictedRunStillHandlesRetries(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{StorageBytes: 400_000})
	s.do("", nil, `{"op":"start","run":"r"}`)
	text := strings.Repeat("x", 25_000)
	for i := range 12 {
		s.append(nil, "r", "a", strconv.Itoa(i), text)
	}
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	for _, s.c = range []status.ConversationID{"second", "third"} {
		s.complete("r", text)
	}
	s.c = "c"
	testkit.Eventually(t, "the text is evicted", func() bool { return s.count("run.c.r.text") == 0 })
	for range 2 {
		s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
		s.append(status.ErrRunEnded, "r", "a", "late", "x")
		s.do("alice", status.ErrRunNotFound, `{"op":"get","run":"r"}`)
		if got := s.do("", nil, `{"op":"start","run":"r"}`); got.State != status.RunCompleted || slices.Contains(s.list(""), "r") {
			t.Errorf("a retried start returns a run that is %s; the list has %v", got.State, s.list(""))
		}
		before := s.Stats().Bytes
		s.restart()
		if s.Stats().Bytes != before {
			t.Errorf("%d bytes were counted, and %d after a restart", before, s.Stats().Bytes)
		}
	}
}
