package consumers_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/ops/consumers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// connectViewer logs in to the viewers' account, using a stub auth callout.
func connectViewer(t *testing.T, e *engine.Engine, opts engine.Options) *nats.Conn {
	t.Helper()
	callout := enginetest.Connect(t, e, natsconf.ComponentCallout)
	_, err := callout.Subscribe("$SYS.REQ.USER.AUTH", func(m *nats.Msg) {
		request, _ := jwt.DecodeAuthorizationRequestClaims(string(m.Data))
		user, reply := jwt.NewUserClaims(request.UserNkey), jwt.NewAuthorizationResponseClaims(request.UserNkey)
		user.Audience, reply.Audience = natsconf.AccountViewers, request.Server.ID
		reply.Jwt, _ = user.Encode(opts.Keys.Issuer)
		text, _ := reply.Encode(opts.Keys.Issuer)
		_ = m.Respond([]byte(text)) // any failure here fails the login
	})
	testkit.Must(t, err)
	testkit.Must(t, callout.FlushTimeout(testkit.WaitLimit))
	nc, err := nats.Connect(e.ClientURL(), nats.UserInfo("viewer", ""), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

func TestOperatorsCanAckAndViewersChangeOnlyViewerConsumers(t *testing.T) {
	t.Parallel()
	ctx, opts := t.Context(), enginetest.Options(t)
	e := enginetest.Start(t, opts)
	s, err := consumers.New(enginetest.Connect(t, e, natsconf.ComponentStateConsumers), engine.StreamAuditAdmin, consumers.Options{Timeout: 20 * time.Second})
	testkit.Must(t, err)
	testkit.Must(t, s.Start(ctx))
	t.Cleanup(func() { stop(t, s.Stop) })
	operator := enginetest.Dial(t, e, opts.Keys.Operator, nats.CustomInboxPrefix(status.InboxOperator))
	audit := enginetest.Connect(t, e, natsconf.ComponentAudit)
	for i := range 3 {
		_, err := audit.Request("audit.admin.member_added", fmt.Append(nil, i), 20*time.Second)
		testkit.Must(t, err)
	}
	next := func(c jetstream.Consumer, want string) jetstream.Msg {
		t.Helper()
		m, err := c.Next()
		if err != nil || string(m.Data()) != want {
			t.Fatalf("got %v, %v, want %s", m, err, want)
		}
		return m
	}

	js, err := jetstream.New(operator, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	durable := jetstream.ConsumerConfig{Durable: "d", AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, AckWait: time.Hour}
	d, err := js.CreateConsumer(ctx, "AUDIT_ADMIN", durable)
	testkit.Must(t, err)
	testkit.Must(t, next(d, "0").Nak())
	testkit.Must(t, next(d, "0").DoubleAck(ctx))
	pending := next(d, "1")

	viewer := connectViewer(t, e, opts)
	view, err := jetstream.New(viewer, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	_, permanent := view.CreateConsumer(ctx, "AUDIT_ADMIN", jetstream.ConsumerConfig{Durable: "v"})
	if permanent == nil || !strings.Contains(permanent.Error(), "must be temporary") {
		t.Errorf("a viewer's permanent consumer: %v", permanent)
	}
	durable.InactiveThreshold = time.Minute
	for _, subject := range []string{pending.Reply(), "$JS.API.CONSUMER.DELETE.AUDIT_ADMIN.d", "$JS.API.CONSUMER.CREATE.AUDIT_ADMIN.d", "$JS.API.CONSUMER.CREATE.AUDIT_ADMIN"} {
		if m, err := viewer.Request(subject, []byte(`{"stream_name":"AUDIT_ADMIN","config":{"name":"d"}}`), 20*time.Second); err != nil || !strings.Contains(string(m.Data), "belongs to an operator") {
			t.Errorf("a viewer's %s: %v, %v", subject, m, err)
		}
	}
	durable.Durable = "v"
	v, err := view.CreateConsumer(ctx, "AUDIT_ADMIN", durable)
	testkit.Must(t, err)
	testkit.Must(t, next(v, "0").Ack())
	testkit.Must(t, next(v, "1").DoubleAck(ctx))
	testkit.Must(t, view.DeleteConsumer(ctx, "AUDIT_ADMIN", "v"))

	if m, err := operator.Request(pending.Reply(), []byte("+NXT"), 20*time.Second); err != nil || string(m.Data) != "2" {
		t.Errorf("+NXT: %v, %v", m, err)
	}
	if m, err := operator.Request("$JS.API.CONSUMER.NAMES.AUDIT_ADMIN", nil, 20*time.Second); err != nil || !strings.Contains(string(m.Data), `["d"]`) {
		t.Errorf("names: %v, %v", m, err)
	}

	// An ephemeral consumer as nats.py requests it: no name, and a zero push setting.
	for role, nc := range map[string]*nats.Conn{"operator": operator, "viewer": viewer} {
		for config, valid := range map[string]bool{`"ack_wait":0,"idle_heartbeat":0`: true, `"idle_heartbeat":1000000000`: false, `"name":"a b"`: false} {
			m, err := nc.Request("$JS.API.CONSUMER.CREATE.AUDIT_ADMIN", []byte(`{"stream_name":"AUDIT_ADMIN","config":{`+config+`}}`), 20*time.Second)
			testkit.Must(t, err)
			var a createReply
			testkit.Must(t, json.Unmarshal(m.Data, &a))
			if valid && (a.Name == "" || a.Config["inactive_threshold"] == nil) || !valid && (a.Error == nil || a.Error.ErrCode != status.ErrBadRequest.ErrCode) {
				t.Errorf("%s, %s: %s", role, config, m.Data)
			}
		}
	}
}
