package wire_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/status"
)

func TestRequestsMatchDocumentedFormat(t *testing.T) {
	for want, got := range map[string][]byte{
		`{"conversation":"c1","user":"alice"}`: wire.EncodeQuery(directory.Query{Conversation: "c1", User: "alice"}),
		`{"conversation":"c1"}`:                wire.EncodeQuery(directory.Query{Conversation: "c1"}),
		`{"user":"a \"b\"","limit":100}`:       wire.EncodeListRequest(`a "b"`, 100),
	} {
		if string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestParseReply(t *testing.T) {
	for text, want := range map[string]directory.Reply{
		`{"allowed":true}`: {OK: true},
		"\ufeff" + `{"allowed":true,"ttl":null,"categories":null}`: {OK: true},
		`{"allowed":false}`:                           {},
		`{"allowed":true,"ttl":"1m30s"}`:              {OK: true, TTL: 90 * time.Second},
		`{"allowed":true,"ttl":30}`:                   {OK: true, TTL: 30 * time.Second},
		`{"allowed":true,"ttl":"0s"}`:                 {OK: true, TTL: 1}, // 1 ns, because zero means unset
		`{"allowed":true,"ttl":0}`:                    {OK: true, TTL: 1},
		` {"categories":["render"], "allowed":true} `: {OK: true, Categories: []status.Category{"render"}},
		`{"allowed":true,"categories":[]}`:            {OK: true, Categories: []status.Category{}},
	} {
		if got, err := wire.ParseReply([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestParseReplyRejectsMalformedReplies(t *testing.T) {
	for text, want := range map[string]string{
		``:                                  "does not have the form",
		`true`:                              "does not have the form",
		`[{"allowed":true}]`:                "does not have the form",
		`{"allowed":true}{}`:                "does not have the form",
		`{"allowed":false,"allowed":true}`:  "duplicate field name",
		`{}`:                                "lacks the boolean field allowed",
		`{"ttl":"30s"}`:                     "lacks the boolean field allowed",
		`{"Allowed":true}`:                  `unknown field "Allowed"`,
		`{"allowed":true,"expires":1}`:      `unknown field "expires"`,
		`{"allowed":"true"}`:                "allowed cannot be read",
		`{"allowed":1}`:                     "allowed cannot be read",
		`{"allowed":null}`:                  "allowed cannot be read",
		`{"allowed":true,"ttl":"soon"}`:     "ttl cannot be read",
		`{"allowed":true,"ttl":-1}`:         "ttl cannot be read",
		`{"allowed":true,"ttl":"9999999h"}`: "ttl cannot be read",
		`{"allowed":true,"categories":"a"}`: "categories cannot be read",
		`{"allowed":true,"categories":[1]}`: "categories cannot be read",
		`{"allowed":true}` + strings.Repeat(" ", wire.MaxReplyBytes): "longer than",
	} {
		got, err := wire.ParseReply([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || got.OK {
			t.Errorf("%.60s is %+v, %v, want %q", text, got, err, want)
		}
	}
}

func TestParseConversations(t *testing.T) {
	for text, want := range map[string][]status.ConversationID{
		`{"conversations":[]}`:                   nil,
		`{"conversations":null}`:                 nil,
		`{"conversations":["c2",7]}`:             {"c2", "7"},
		`{"conversations":["a.b","c2","c3",{}]}`: {"c2", "c3"}, // the first three, minus the invalid id
	} {
		if got, err := wire.ParseConversations([]byte(text), 3); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s is %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{`{}`, `["c1"]`, `{"conversations":"c1"}`, `{"conversations":[null]}`, `{"conversations":["c1"],"more":true}`} {
		if got, err := wire.ParseConversations([]byte(text), 3); err == nil || got != nil {
			t.Errorf("%s is %v, %v", text, got, err)
		}
	}
}

func TestParseChange(t *testing.T) {
	for text, want := range map[string]directory.Change{
		`{"conversation":"c1"}`:                        {Conversation: "c1"},
		`{"user":"alice"}`:                             {User: "alice"},
		`{"user":42,"conversation":7}`:                 {User: "42", Conversation: "7"},
		"\ufeff" + `{"user":"42","conversation":null}`: {User: "42"},
		`{"user":"42"}`:                                {User: "42"},
		`{}`:                                           {},
	} {
		if got, err := wire.ParseChange([]byte(text)); err != nil || got != want {
			t.Errorf("%s is %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "null", "c1", `["c1"]`, `{"conversation":"a.b"}`, `{"conversation":{}}`, `{"user":""}`, `{"other":"x"}`, `{"user":"alice"}x`, `{"user":"alice","user":"bob"}`} {
		if got, err := wire.ParseChange([]byte(text)); err == nil || !got.Everything() {
			t.Errorf("%s is %+v, %v", text, got, err)
		}
	}
}

// Any accepted message is well-formed, and a parse error never comes with a result that grants
// access.
func FuzzParseMessages(f *testing.F) {
	for _, text := range []string{
		`{"allowed":true,"ttl":"30s","categories":["render"]}`, `{"allowed":true,"ttl":0.5}`, `{"conversations":["c1",7]}`,
		`{"conversation":"c1"}`, `{"user":42}`, `{}`, `{"user":"\u0000"}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if a, err := wire.ParseReply(data); a.TTL < 0 || err != nil && !reflect.DeepEqual(a, directory.Reply{}) {
			t.Fatalf("%q parsed as reply %+v, %v", data, a, err)
		}
		ids, err := wire.ParseConversations(data, 10)
		if len(ids) > 10 || err != nil && ids != nil {
			t.Fatalf("%q parsed as conversations %v, %v", data, ids, err)
		}
		c, err := wire.ParseChange(data)
		if err != nil && !c.Everything() {
			t.Fatalf("%q: got %+v with an error", data, c)
		}
		if c.Conversation != "" {
			ids = append(ids, c.Conversation)
		}
		for _, id := range ids {
			if _, err := status.ParseConversationID(string(id)); err != nil {
				t.Fatalf("%q: %v", data, err)
			}
		}
		if _, err := status.ParseUserID(string(c.User)); c.User != "" && err != nil {
			t.Fatalf("%q: %v", data, err)
		}
	})
}
