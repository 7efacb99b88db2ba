package leader_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T) *nats.Conn {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// answers has each order answered by the next text, "" by none; the last one holds on.
func answers(t *testing.T, nc *nats.Conn, texts ...string) {
	t.Helper()
	sub, err := nc.Subscribe("order", func(m *nats.Msg) {
		if texts[0] != "" {
			_ = m.Respond([]byte(texts[0]))
		}
		if len(texts) > 1 {
			texts = texts[1:]
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sub.Unsubscribe() })
}

const nobodyLeads = `{"error":{"code":503,"err_code":10008,"description":"JetStream system temporarily unavailable"}}`

func TestAnOrderOutlastsAnElection(t *testing.T) {
	t.Parallel()
	nc := connect(t)
	answers(t, nc, "", nobodyLeads, nobodyLeads, `{"purged":7}`, `{"purged":0}`)
	answer, err := leader.Order(t.Context(), nc, "order", nil)
	if err != nil || string(answer) != `{"purged":7}` {
		t.Errorf("%s, %v", answer, err)
	}
}

func TestAnOrderEndsWhenItIsRefusedOrNobodyWaits(t *testing.T) {
	t.Parallel()
	nc := connect(t)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := leader.Order(ctx, nc, "order", nil); !leader.Passing(err) {
		t.Errorf("without anybody there: %v", err)
	}
	answers(t, nc, `{"error":{"code":404,"err_code":10059,"description":"stream not found"}}`)
	var told *status.Error
	if _, err := leader.Order(t.Context(), nc, "order", nil); !errors.As(err, &told) || told.ErrCode != 10059 || leader.Passing(err) {
		t.Errorf("refused: %v", err)
	}
}

func TestAQuestionIsAskedUntilSomebodyLeads(t *testing.T) {
	t.Parallel()
	for name, passing := range map[string]error{
		"a refusal":    &status.Error{Code: 503},
		"no responder": nats.ErrNoResponders,
		"a time-out":   nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			asked := 0
			got, err := leader.Outlast(t.Context(), 50*time.Millisecond, func(ctx context.Context) (int, error) {
				if asked++; asked == 3 {
					return 42, nil
				}
				if passing == nil {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				return 0, passing
			})
			if got != 42 || err != nil || asked != 3 {
				t.Errorf("%d, %v after %d questions", got, err, asked)
			}
		})
	}
}
