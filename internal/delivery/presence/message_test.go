package presence_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/status"
)

func TestDecodeRejectsInvalidMessages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, verb, data string }{
		{"no JSON", "diff", `nonsense`},
		{"an unknown verb", "restart", `{"node":"n1","incarnation":1,"seq":1}`},
		{"no node", "diff", `{"incarnation":1,"seq":1}`},
		{"node name too long", "diff", `{"node":"` + strings.Repeat("n", 200) + `","incarnation":1}`},
		{"a control character in the node", "diff", `{"node":"n\n1","incarnation":1}`},
		{"no incarnation", "diff", `{"node":"n1","seq":1}`},
		{"a negative number", "diff", `{"node":"n1","incarnation":1,"seq":-1}`},
		{"a number out of range", "diff", `{"node":"n1","incarnation":1,"seq":18446744073709551615}`},
		{"invalid UTF-8", "diff", "{\"node\":\"n1\",\"incarnation\":1,\"members\":[{\"c\":\"c1\",\"u\":\"a\xff\",\"n\":1}]}"},
		{"invalid conversation id", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c.1","u":"a","n":1}]}`},
		{"invalid user id", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"","n":1}]}`},
		{"negative connection count", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":-1}]}`},
		{"too many connections", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":99999999}]}`},
		{"negative time", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":1,"t":-1}]}`},
		{"time too large", "diff", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":1,"t":999999999999999}]}`},
		{"buckets out of range", "snapshot", `{"node":"n1","incarnation":1,"to":257}`},
		{"reversed bucket range", "snapshot", `{"node":"n1","incarnation":1,"from":9,"to":8}`},
		{"an entry of another bucket", "snapshot", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":1}]}`},
		{"snapshot entry without connections", "snapshot", `{"node":"n1","incarnation":1,"to":256,"members":[{"c":"c1","u":"a","n":0}]}`},
		{"a diff with buckets", "diff", `{"node":"n1","incarnation":1,"to":256}`},
		{"duplicate node field", "diff", `{"node":"n2","node":"n1","incarnation":1}`},
		{"another spelling", "diff", `{"Node":"n1","incarnation":1}`},
		{"a bye with members", "bye", `{"node":"n1","incarnation":1,"members":[{"c":"c1","u":"a","n":1}]}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			// Add the fields that a node always sends, so that their absence is not what causes
			// the error.
			data := c.data
			if !strings.Contains(data, `"seq"`) {
				data = strings.Replace(data, `"incarnation":1`, `"incarnation":1,"seq":0,"ready":false`, 1)
			}
			if m, err := presence.Decode("presence.node."+c.verb, []byte(data)); err == nil {
				t.Errorf("taken as %+v", m)
			}
		})
	}
}

func TestDecodeIgnoresUnknownFields(t *testing.T) {
	t.Parallel()
	got, err := presence.Decode("presence.node.diff", []byte(`{"zone":"a", "node":"n1","incarnation":1,"members":[{"c":"c1","u":"alice","n":1,"meta":{}}]}`))
	if err != nil || got.Node != "n1" || len(got.Entries) != 1 || got.Entries[0].User != "alice" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestMessageRoundTripsUnusualIDs(t *testing.T) {
	t.Parallel()
	want := presence.Message{Node: "n.1 ü", Incarnation: 7, Seq: 3, Entries: []presence.Entry{
		{Conversation: "node", User: `"<é\u2028>"`, Connections: 2, Since: 1_700_000_000_000},
	}}
	got, err := presence.Decode("presence.node.diff", presence.Encode(want))
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want.As(presence.VerbDiff)) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("snapshot", []byte(`{"node":"n1","incarnation":1,"seq":1,"ready":false,"to":256,"members":[{"c":"c1","u":"alice","n":1,"t":5}]}`))
	f.Add("bye", []byte(`{"node":"n1","incarnation":1,"seq":0,"ready":false}`))
	f.Fuzz(func(t *testing.T, verb string, data []byte) {
		m, err := presence.Decode("presence.node."+verb, data)
		if err != nil {
			return
		}
		decoded, err := presence.Decode("presence.node."+m.Verb(), presence.Encode(m))
		if err != nil || !bytes.Equal(presence.Encode(decoded), presence.Encode(m)) {
			t.Errorf("%s: once more: %+v, %v", data, decoded, err)
		}
		(&presence.Replica{}).Apply(m, 10)
		n := presence.NewNode("n0", 1, presence.Options{})
		if err := n.Receive(time.Unix(0, 0), presence.Packet{Subject: "presence.node." + m.Verb(), Data: data}); err != nil {
			t.Error(err)
		}
	})
}

func TestPickAnnouncerIsStableAndBalanced(t *testing.T) {
	t.Parallel()
	nodes := []string{"n1", "n2", "n3"}
	share := map[string]int{}
	for i := range 3000 {
		c := status.ConversationID(fmt.Sprintf("c%d", i))
		best := presence.PickAnnouncer(nodes, c)
		share[best]++
		if other := presence.PickAnnouncer([]string{"n3", "n1", "n2"}, c); other != best {
			t.Fatalf("%s: %s or %s", c, best, other)
		}
		if without := presence.PickAnnouncer([]string{"n1", "n2"}, c); best != "n3" && without != best {
			t.Fatalf("%s moved from %s to %s when n3 left", c, best, without)
		}
	}
	for _, n := range nodes {
		if share[n] < 700 {
			t.Errorf("shares %v", share)
		}
	}
}
