package kv_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestEntriesFromOtherVersionsRemainUsable(t *testing.T) {
	t.Parallel()
	const (
		odd     = status.UserID("Jos\uFFFD")
		created = `"created":"2024-01-19T12:00:00Z"`
	)
	e := startEngine(t)
	nc := connect(t, e, natsconf.ComponentDirectory)
	var members []string
	for i := range directory.MaxMembers + 2 {
		members = append(members, fmt.Sprintf(`"u%d"`, i))
	}
	put(t, nc, "member", `{"id":"member","owner":"alice","members":["`+string(odd)+`"],`+created+`}`)
	put(t, nc, "owner", `{"id":"owner","owner":"`+string(odd)+`",`+created+`}`)
	put(t, nc, "crowd", `{"id":"crowd","owner":"alice","members":[`+strings.Join(members, ",")+`],`+created+`}`)
	put(t, nc, "later", `{"labels":{"team": "a"}, "owner":"alice","id":"later","members":["z","a","z"],"categories":["info","render"],`+created+`}`)
	d := startDirectory(t, e, kv.Options{})
	ctx := t.Context()
	ok := func(c directory.Conversation, err error) directory.Conversation {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	invalid := func(_ directory.Conversation, err error) {
		t.Helper()
		if !errors.Is(err, directory.ErrInvalid) {
			t.Errorf("got %v, want ErrInvalid", err)
		}
	}

	if ids, _ := d.OfUser(ctx, "alice", 10); !slices.Equal(ids, []status.ConversationID{"crowd", "later", "member"}) {
		t.Errorf("alice has %v", ids)
	}
	ok(d.AddMember(ctx, "owner", "bob"))
	c := ok(d.AddMember(ctx, "member", "bob"))
	if o := d.Import(ctx, []directory.Conversation{c.WithCategory("render")}); o[0].Result != directory.Updated {
		t.Errorf("import that keeps the stored member: %+v", o)
	}
	invalid(d.AddMember(ctx, "member", odd+"2"))
	invalid(d.RemoveMember(ctx, "member", odd+"2"))
	if c := ok(d.RemoveMember(ctx, "member", odd)); !slices.Equal(c.Members, []status.UserID{"bob"}) {
		t.Errorf("members after the removal: %q", c.Members)
	}
	invalid(d.AddMember(ctx, "member", odd))

	ok(d.RemoveMember(ctx, "crowd", "u0"))
	invalid(d.AddMember(ctx, "crowd", "u0"))

	c = ok(d.AddMember(ctx, "later", "bob"))
	if o := d.Import(ctx, []directory.Conversation{c.WithoutMember("a")}); o[0].Err != nil {
		t.Fatal(o[0].Err)
	}
	want := `{"id":"later","owner":"alice","members":["bob","z"],"categories":["render"],` + created + `,"labels":{"team": "a"}}`
	if got := storedValue(t, nc, "later"); got != want {
		t.Errorf("rewritten as\n%s\nwant\n%s", got, want)
	}
}

// storedValue reads a key's raw value through a consumer, as the directory's watch does.
func storedValue(t *testing.T, nc *nats.Conn, key string) string {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	c, err := js.OrderedConsumer(t.Context(), "KV_directory", jetstream.OrderedConsumerConfig{
		FilterSubjects: []string{"$KV.directory." + key}, DeliverPolicy: jetstream.DeliverLastPolicy,
	})
	if err != nil {
		t.Fatal(err)
	}
	m, err := c.Next()
	if err != nil {
		t.Fatal(err)
	}
	return string(m.Data())
}
