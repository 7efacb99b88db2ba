package gateway_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSSEDisconnectBeforeFirstEventLosesNothing(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	for i, c := range []struct {
		name, query string
		stored      []string // categories stored before the stream opens
		want        []string // expected before the status stored while disconnected
	}{
		{name: "empty stream"},
		{name: "all categories", stored: []string{"engine", "tool"}},
		{name: "one category", query: "categories=tool", stored: []string{"tool", "engine"}},
		{name: "two categories", query: "categories=tool,info", stored: []string{"tool", "info"}},
		{name: "empty snapshot", query: "snapshot=true"},
		{name: "unread snapshot", query: "snapshot=true", stored: []string{"engine", "tool", "tool", "info"}, want: []string{"0", "2", "3"}},
	} {
		t.Log(c.name)
		id := "c" + strconv.Itoa(i)
		r.members.set(status.ConversationID(id), "alice", true)
		for n, category := range c.stored {
			r.store(id, category, strconv.Itoa(n))
		}
		path := id + "/events?" + c.query
		cut := r.openSSE(path, bearer("alice"))
		cut.close()
		if !strings.Contains(cut.firstBlock.id, "-") {
			t.Fatalf("%s: the stream opens with %+v, want an id with an epoch", c.name, cut.firstBlock)
		}
		r.store(id, "tool", "during the cut")
		for _, l := range []*sseClient{
			r.openSSE(path, bearer("alice"), "Last-Event-ID: "+cut.firstBlock.id),
			r.openSSE(path+"&last_event_id=0&lastEventId="+cut.firstBlock.id, bearer("alice")),
		} {
			if l.firstBlock.id != cut.firstBlock.id {
				t.Errorf("%s: resumed after %s, it opens with %s", c.name, cut.firstBlock.id, l.firstBlock.id)
			}
			for _, text := range append(c.want, "during the cut") {
				l.expect(text)
			}
			l.close()
		}
	}
}

func TestSSEOpeningIDCausesNoDuplicatesOnSharedTopic(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	first := r.openSSE("c1/events?lastEventId=", bearer("alice")) // polyfills send an empty id at first
	r.store("c1", "tool", "before")
	first.expect("before")
	opening, err := readEvent(bufio.NewReader(r.get("c1/events?position=true", bearer("alice")).Body))
	testkit.Must(t, err)
	if opening.name != "position" || opening.data != "{}" {
		t.Fatalf("the stream opens with %+v, want the event position", opening)
	}
	r.store("c1", "tool", "after")
	r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+opening.id).expect("after")
}

func TestHTTPHistoryLastParameter(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	for i := range 6 {
		r.store("c1", []string{"engine", "tool"}[i%2], "x")
	}
	for query, want := range map[string][]uint64{
		"last=2":                   {5, 6},
		"last=2&categories=engine": {3, 5},
		"last=3&limit=1":           {4},
		"last=3&after=5":           {6},
		"last=1&max_age_ms=600000": {6},
	} {
		var got []uint64
		for lines := json.NewDecoder(r.get("c1/history?"+query, bearer("alice")).Body); lines.More(); {
			var line struct{ Seq uint64 }
			testkit.Must(t, lines.Decode(&line))
			if line.Seq > 0 {
				got = append(got, line.Seq)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
	for query, text := range map[string]string{"last=0": "from 1 to 10000", "last=10001": "from 1 to 10000", "last=x": "must be a number", "max_age_ms=-1": "above 0"} {
		r.mustRefuseHTTP("c1/history?"+query, http.StatusBadRequest, 20101, text, bearer("alice"))
	}
}
