//go:build bulk

package runs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *server) replace(want *status.Error, part, id, text string) {
	s.t.Helper()
	s.check("replacement "+id, s.publish("engine", `{"replace":true,`+delta("r", part, id, text)[1:]), want)
}

func TestReplacedTextDoesNotAddUp(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{TextBytes: 300 << 10})
	s.do("", nil, `{"op":"start","run":"r","replace":true}`)
	long := strings.Repeat("é\n", 15_000)
	for i := range 4 {
		s.append(nil, "r", "long", fmt.Sprint("long", i), long)
		testkit.Must(t, s.RollOver()) // a chunk each: a page ends with a whole chunk, so larger ones could fit in one
	}
	first := s.do("", nil, `{"op":"get","run":"r"}`)
	snapshot := func(i int) string { return strings.Repeat(fmt.Sprintf("%05d", i), 8000) }
	for i := range 60 {
		s.replace(nil, "table", fmt.Sprint(i), snapshot(i))
		s.append(nil, "r", "table", fmt.Sprint("row", i), "+")
		testkit.Must(t, s.RollOver())
		if i%7 == 0 {
			s.wantText("r", "table", snapshot(i)+"+")
			s.restart()
		}
	}
	s.do("", status.ErrUnavailable, `{"op":"get","run":"r","cursor":%q}`, first.More)
	s.replace(nil, "table", "3", snapshot(3)) // a late retry
	s.append(status.ErrRunIDReused, "r", "table", "3", snapshot(3))
	s.append(nil, "r", "more", "fits", long)
	s.append(status.ErrRunLimit, "r", "more", "does not fit", long)
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	stored := s.Stats().Bytes
	s.Elapse(time.Hour)
	s.wantText("r", "table", snapshot(59)+"+")
	s.wantText("r", "long", strings.Repeat(long, 4))
	s.restart()
	if stored > 800<<10 || s.Stats().Bytes != stored {
		t.Errorf("the run takes %d bytes, and %d after a restart", stored, s.Stats().Bytes)
	}
}

func TestReplacementsInFlightDoNotAddUp(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{TextBytes: 10 << 10})
	s.do("", nil, `{"op":"start","run":"r","replace":true}`)
	for i := range 1500 {
		s.check("a snapshot", s.submit("engine", `{"replace":true,`+delta("r", "a", fmt.Sprint(i), strings.Repeat("word", i+1))[1:], ""), nil)
	}
	s.wantText("r", "a", strings.Repeat("word", 1500))
}
