package consumers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/ops/consumers"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve starts a server and the service for AUDIT, and returns an operator's connection.
func serve(t *testing.T, opts consumers.Options) *nats.Conn {
	t.Helper()
	server := enginetest.Options(t)
	e := enginetest.Start(t, server)
	nc := enginetest.Connect(t, e, natsconf.ComponentStateConsumers)
	s, err := consumers.New(nc, engine.StreamAudit, opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, s.Stop); stop(t, s.Stop) })
	return enginetest.Dial(t, e, server.Keys.Operator, nats.CustomInboxPrefix(status.InboxOperator))
}

func stop(t *testing.T, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := f(ctx); err != nil {
		t.Error(err)
	}
}

// createReply is JetStream's reply to a create request.
type createReply struct {
	Error  *status.Error
	Name   string
	Config map[string]any
}

func create(t *testing.T, nc *nats.Conn, tail, body string) createReply {
	t.Helper()
	m, err := nc.Request("$JS.API.CONSUMER.CREATE.AUDIT."+tail, []byte(body), 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	var a createReply
	if err := json.Unmarshal(m.Data, &a); err != nil {
		t.Fatalf("%s: %v", m.Data, err)
	}
	return a
}

func TestDurableConsumerKeepsRequestedConfig(t *testing.T) {
	t.Parallel()
	js, err := jetstream.New(serve(t, consumers.Options{}), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	c, err := js.CreateConsumer(t.Context(), "AUDIT", jetstream.ConsumerConfig{Durable: "d", AckPolicy: jetstream.AckExplicitPolicy, MaxDeliver: 7})
	testkit.Must(t, err)
	if got := c.CachedInfo().Config; got.Durable != "d" || got.AckPolicy != jetstream.AckExplicitPolicy || got.MaxDeliver != 7 || got.MemoryStorage || got.InactiveThreshold != 0 {
		t.Errorf("%+v", got)
	}
}

// A push consumer could send a stream's messages to any subject of the account.
func TestPushConsumerIsRejected(t *testing.T) {
	t.Parallel()
	operator := serve(t, consumers.Options{})
	for name, config := range map[string]string{
		"deliver subject":   `"name":"x","deliver_subject":"audit.admin.kicked"`,
		"in capitals":       `"name":"x","DELIVER_SUBJECT":"$KV.directory.c1"`,
		"to nobody":         `"name":"x","deliver_subject":""`,
		"deliver group":     `"name":"x","deliver_group":"g"`,
		"with flow control": `"name":"x","flow_control":true`,
		"unknown field":     `"name":"x","anything_new":1`,
	} {
		a := create(t, operator, "x", `{"stream_name":"AUDIT","config":{`+config+`,"deliver_policy":"all","ack_policy":"none","replay_policy":"instant"}}`)
		if a.Error == nil || a.Error.ErrCode != status.ErrBadRequest.ErrCode {
			t.Errorf("%s: %+v", name, a)
		}
	}
	for name, body := range map[string]string{
		"nothing":        "",
		"no JSON":        "no JSON",
		"two":            `{"stream_name":"AUDIT","config":{"name":"x"}}{}`,
		"another stream": `{"stream_name":"KV_directory","config":{"name":"x"}}`,
		"too much":       `{"stream_name":"AUDIT","config":{"name":"x","description":"` + strings.Repeat("x", 70<<10) + `"}}`,
	} {
		if a := create(t, operator, "x", body); a.Error == nil {
			t.Errorf("%s: %+v", name, a)
		}
	}
	m, err := operator.Request("$JS.API.CONSUMER.INFO.AUDIT.x", nil, testkit.WaitLimit)
	if err != nil || !strings.Contains(string(m.Data), "consumer not found") {
		t.Errorf("a consumer was created anyway: %s, %v", m.Data, err)
	}
}

func TestMaxConsumersIsEnforced(t *testing.T) {
	t.Parallel()
	operator := serve(t, consumers.Options{MaxConsumers: 3})
	body := `{"stream_name":"AUDIT","config":{"name":"c%d","inactive_threshold":60000000000,"deliver_policy":"all","ack_policy":"none","replay_policy":"instant"}}`
	for i := range 3 {
		if a := create(t, operator, fmt.Sprintf("c%d", i), fmt.Sprintf(body, i)); a.Error != nil {
			t.Fatal(a.Error)
		}
	}
	if a := create(t, operator, "c3", fmt.Sprintf(body, 3)); a.Error == nil || a.Error.ErrCode != status.ErrOverloaded.ErrCode {
		t.Errorf("the fourth: %+v", a)
	}
}

func TestServiceRejectsInvalidOptionsAndStartAfterStop(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]consumers.Options{"consumers": {MaxConsumers: -1}, "timeout": {Timeout: -1}} {
		if _, err := consumers.New(nil, "AUDIT", opts); err == nil {
			t.Errorf("negative %s was accepted", name)
		}
	}
	s, err := consumers.New(nil, "AUDIT", consumers.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop(t, s.Stop)
	if err := s.Start(t.Context()); err == nil {
		t.Error("Start succeeded after Stop")
	}
}

func FuzzAcceptedRequestCreatesPullConsumer(f *testing.F) {
	f.Add([]byte(`{"stream_name":"AUDIT","config":{"name":"x","deliver_subject":"y"}}`))
	f.Add([]byte(`{"stream_name":"AUDIT","config":{"name":"x","filter_subject":"audit.>"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		body, err := consumers.Parse("AUDIT", data)
		if err != nil {
			return
		}
		for _, field := range []string{"deliver_subject", "deliver_group"} {
			var forwarded struct {
				Config map[string]any `json:"config"`
			}
			if err := json.Unmarshal(body, &forwarded); err != nil || forwarded.Config[field] != nil {
				t.Errorf("%s: %v", body, err)
			}
		}
	})
}
