package broadcaster_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestWrongInboxPrefixFailsWithoutEffect(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(app.Options{}), t.Context()
	t.Cleanup(s.stop)
	named := s.newKey(admin.CreateKeyRequest{Name: "ci", Role: "service"})
	limited := s.newKey(admin.CreateKeyRequest{Name: "limited", Role: "service", Categories: []status.Category{"info", "workflow"}})
	for name, nc := range map[string]*nats.Conn{
		"no prefix":                  s.dial(named),
		"another key's prefix":       s.dial(named, nats.CustomInboxPrefix("_INBOX_key.limited")),
		"a limited key":              s.dial(limited),
		"a prefix for a builtin key": s.dial(s.builtInKey("service"), nats.CustomInboxPrefix("_INBOX_key.service")),
	} {
		p := get(broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{}))
		results, batchErr := p.PublishBatch(ctx, []broadcaster.Outgoing{{Conversation: "c1", Message: hello}})
		if len(results) != 1 || !errors.Is(results[0].Err, status.ErrNotGranted) {
			t.Errorf("%s: the results of a batch are %v", name, results)
		}
		for call, err := range map[string]error{
			"Publish":      errorOnly(p.Publish(ctx, "c1", hello)),
			"PublishBatch": batchErr,
			"StartRun":     errorOnly(p.StartRun(ctx, "c1", "r", broadcaster.RunOptions{})),
			"QueueRun":     errorOnly(p.QueueRun(ctx, "c1", "r", broadcaster.RunOptions{})),
		} {
			if !errors.Is(err, status.ErrNotGranted) || !strings.Contains(err.Error(), "CustomInboxPrefix") {
				t.Errorf("%s, %s: %v", name, call, err)
			}
		}
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	}

	nc := s.dial(named, nats.CustomInboxPrefix("_INBOX_key.ci"))
	get(nc.SubscribeSync("_INBOX_key.other.>")) // an earlier violation does not count
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	if ack, err := get(broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})).Publish(ctx, "c1", hello); err != nil || ack.Sequence != 1 {
		t.Errorf("the first stored status: %+v, %v", ack, err)
	}
}

func TestInboxPermissionsThatFitOnlyTheConnection(t *testing.T) {
	t.Parallel()
	for allowed, oldStyle := range map[string]bool{"_INBOX.*": true, "_INBOX.*.*": false} {
		ns := get(server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true, Users: []*server.User{
			{Username: "stream"},
			{Username: "worker", Permissions: &server.Permissions{Subscribe: &server.SubjectPermission{Allow: []string{allowed}}}},
		}}))
		ns.Start()
		t.Cleanup(ns.Shutdown)
		ns.ReadyForConnections(testkit.WaitLimit)
		dial := func(user string, oldStyle bool) *nats.Conn {
			nc := get(nats.Connect("", nats.InProcessServer(ns), nats.UserInfo(user, ""), nats.Timeout(testkit.WaitLimit), func(o *nats.Options) error {
				o.UseOldRequestStyle = oldStyle
				return nil
			}))
			t.Cleanup(nc.Close)
			return nc
		}
		stream := dial("stream", false)
		get(stream.Subscribe("status.>", func(m *nats.Msg) { _ = m.Respond([]byte(`{"stream":"STATUS","seq":1}`)) }))
		testkit.Must(t, stream.FlushTimeout(testkit.WaitLimit))
		if _, err := get(broadcaster.NewPublisher(dial("worker", oldStyle), broadcaster.PublisherOptions{})).Publish(t.Context(), "c1", hello); err != nil {
			t.Errorf("%s: %v", allowed, err)
		}
	}
}

func TestAdminClientFindsItsInboxPrefix(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(app.Options{}), t.Context()
	t.Cleanup(s.stop)
	manager := s.newKey(admin.CreateKeyRequest{Name: "shop", Role: "manager"})
	for id, client := range map[status.ConversationID]*adminclient.Client{
		"operator": adminclient.New(s.dial(s.builtInKey("operator")), admin.OperatorName),
		"named":    adminclient.New(s.dial(manager), "shop"),
		"mistyped": adminclient.New(s.dial(manager, nats.CustomInboxPrefix("_INBOX_key.shoq")), "shop"),
	} {
		testkit.Must(t, errorOnly(client.Create(ctx, admin.CreateRequest{ID: id, Owner: "ann"})))
		if _, err := client.Create(ctx, admin.CreateRequest{ID: id, Owner: "bob"}); !errors.Is(err, status.ErrConversationExists) {
			t.Errorf("%s: %v", id, err)
		}
	}
	if _, err := adminclient.New(s.dial(manager), "other").Show(ctx, "c1"); !errors.Is(err, status.ErrNotGranted) {
		t.Errorf("with another key's name: %v", err)
	}
}
