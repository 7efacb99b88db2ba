//go:build scenario

package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/status"
)

var _ = pageKinds.add("nats.go", pageKind{run: runNATSGo, conversations: 1, wildcardOnly: true, resumesByName: true})

func runNATSGo(ctx context.Context, _ *world, options pageOptions, report func(pageReport)) error {
	closed := make(chan struct{})
	nc, err := nats.Connect("ws://"+options.Address, nats.Token(options.Token), nats.Name(nuid.Next()),
		nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(500*time.Millisecond),
		nats.Timeout(10*time.Second), nats.PingInterval(2*time.Second), nats.MaxPingsOutstanding(2),
		nats.ClosedHandler(func(*nats.Conn) { close(closed) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			if errors.Is(err, nats.ErrPermissionViolation) {
				report(pageReport{Ended: err.Error()})
			}
		}))
	if err != nil {
		return err
	}
	defer nc.Close()
	_, err = nc.Subscribe("status."+options.Watches[0].Conversation+".*", func(m *nats.Msg) {
		if first, err := strconv.ParseUint(m.Header.Get(status.HeaderTruncated), 10, 64); err == nil {
			report(pageReport{Gap: true, First: first})
		}
		if sequence := m.Header.Get(status.HeaderSequence); sequence != "" { // a notice has none
			report(reportOfStatus(sequence, m.Data))
		}
	})
	if err != nil {
		return err
	}
	for !nc.IsClosed() && sleep(ctx, 100*time.Millisecond) {
		if nc.IsConnected() && nc.FlushTimeout(10*time.Second) == nil {
			report(pageReport{Ready: true})
			break
		}
	}
	select {
	case <-ctx.Done():
	case <-closed:
	}
	return nc.LastError()
}

func reportOfStatus(sequence string, payload []byte) pageReport {
	var message struct{ Category, Text string }
	if err := json.Unmarshal(payload, &message); err != nil {
		return pageReport{Ended: err.Error()}
	}
	seq, err := strconv.ParseUint(sequence, 10, 64)
	if err != nil {
		return pageReport{Ended: err.Error()}
	}
	return pageReport{Category: message.Category, Text: message.Text, Seq: seq}
}
