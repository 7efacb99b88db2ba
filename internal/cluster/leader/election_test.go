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

// startResponder replies to each request with the next text, and repeats the last one. An empty
// text means no reply.
func startResponder(t *testing.T, nc *nats.Conn, texts ...string) {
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

const noLeaderReply = `{"error":{"code":503,"err_code":10008,"description":"JetStream system temporarily unavailable"}}`

func TestRequestRetriesDuringElection(t *testing.T) {
	t.Parallel()
	nc := connect(t)
	startResponder(t, nc, "", noLeaderReply, noLeaderReply, `{"purged":7}`, `{"purged":0}`)
	reply, err := leader.Request(t.Context(), nc, "order", nil)
	if err != nil || string(reply) != `{"purged":7}` {
		t.Errorf("%s, %v", reply, err)
	}
}

func TestRequestStopsOnPermanentErrorOrTimeout(t *testing.T) {
	t.Parallel()
	nc := connect(t)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := leader.Request(ctx, nc, "order", nil); !leader.IsTransient(err) {
		t.Errorf("without responders: %v", err)
	}
	startResponder(t, nc, `{"error":{"code":404,"err_code":10059,"description":"stream not found"}}`)
	var statusErr *status.Error
	if _, err := leader.Request(t.Context(), nc, "order", nil); !errors.As(err, &statusErr) || statusErr.ErrCode != 10059 || leader.IsTransient(err) {
		t.Errorf("refused: %v", err)
	}
}

func TestRetryDuringElectionRetriesTransientErrors(t *testing.T) {
	t.Parallel()
	for name, transientErr := range map[string]error{
		"a refusal":    &status.Error{Code: 503},
		"no responder": nats.ErrNoResponders,
		"a time-out":   nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			attempts := 0
			got, err := leader.RetryDuringElection(t.Context(), 50*time.Millisecond, func(ctx context.Context) (int, error) {
				attempts++
				if attempts == 3 {
					return 42, nil
				}
				if transientErr == nil {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				return 0, transientErr
			})
			if got != 42 || err != nil || attempts != 3 {
				t.Errorf("%d, %v after %d questions", got, err, attempts)
			}
		})
	}
}
