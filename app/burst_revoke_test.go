//go:build integration

package app_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const senderUnknown = "a key was revoked"

func TestRevocationKeepsWhatKeyCannotHaveSent(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		revoked, other string
		sends, closes  bool
	}{
		"idle":                 {unlimited, unlimited, false, false},
		"disconnected":         {unlimited, unlimited, false, true},
		"another category":     {`"categories":["tool"]`, unlimited, true, false},
		"limited key":          {limitedToC, unlimited, true, false},
		"other key is limited": {unlimited, limitedToC, true, false},
		"both are limited":     {limitedToC, limitedToC, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var jam congestion
			s := startRunsServer(t, jam.options())
			old, nc := s.natsKey(t, "old", tt.revoked), s.natsKey(t, "other", tt.other)
			s.service.want(t, "PUT /c/runs/r", `{"timeout":"1h"}`, 200, "")
			jam.begin(t, s, nc, "c")
			if tt.sends { // a reply subject proves nothing
				publishMany(t, old, 1, "status.c.tool", nc.NewInbox(), `{"text":"from the old key"}`)
				for n := 1; n <= 2; n++ { // nor does a header that the client has set
					header := nats.Header{"Nats-Request-Info": slices.Repeat([]string{`{"user":"other"}`}, n)}
					testkit.Must(t, old.PublishMsg(&nats.Msg{Subject: "status.c.tool", Header: header, Data: []byte(`{"text":"from the old key"}`)}))
				}
				testkit.Must(t, old.FlushTimeout(testkit.WaitLimit))
			}
			publishMany(t, nc, 3, "status.c.engine", "", `{"run":"r","append":"a","text":"x"}`)
			end := sendRequest(t, nc, "status.c._run", `{"op":"end","run":"r","state":"completed","sent_bytes":3}`)
			if tt.closes {
				old.Close()
			}
			s.operator.want(t, "DELETE /keys/old", "", 200, "")
			jam.end()
			wantPart(t, end(), `"state":"completed"`)
			s.service.want(t, "GET /c/runs/r", "", 200, `"a":"xxx"`)
			if stored := s.operator.want(t, "GET /conversations/c/history?limit=1000", "", 200, `"append"`); strings.Contains(stored, "from the old key") {
				t.Error("a status of the revoked key was stored")
			}
		})
	}
}

func TestRevocationCountsDiscardedStatusesAndFailsTheirRun(t *testing.T) {
	t.Parallel()
	var jam congestion
	var log logtest.Log
	opts := jam.options()
	opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s := startRunsServer(t, opts)
	old, nc := s.natsKey(t, "old", `"categories":["engine"]`), s.natsKey(t, "other", unlimited)
	s.service.want(t, "PUT /c/runs/r", `{"timeout":"1h"}`, 200, "")
	jam.begin(t, s, nc, "c")
	delta := sendRequest(t, nc, "status.c.engine", `{"run":"r","append":"a","text":"NOT "}`)
	publishMany(t, old, 7, "status.c.engine", "", `{"text":"x"}`)
	s.operator.want(t, "DELETE /keys/old", "", 200, "")
	end := sendRequest(t, nc, "status.c._run", `{"op":"end","run":"r","state":"completed"}`)
	jam.end()
	wantPart(t, delta(), senderUnknown)
	wantPart(t, end(), "has ended as failed")
	testkit.Eventually(t, "the metric counts them", func() bool { return metric(t, s.app, `statuswire_publishes_total{result="dropped"}`) == 7 })
	testkit.Eventually(t, "the summary counts them", func() bool { return log.Count("rejected=1 dropped=7") > 0 })
}

func TestRevokingIdleKeyRejectsNoRunRequest(t *testing.T) {
	t.Parallel()
	onBothKindsOfNode(t, func(t *testing.T, start func(*testing.T, app.Options) runsServer) {
		s := start(t, app.Options{})
		old, nc := s.natsKey(t, "old", unlimited), s.natsKey(t, "other", unlimited)
		revoked := make(chan struct{})
		go func() {
			defer close(revoked)
			s.operator.do(t, "DELETE /keys/old", "")
		}()
		for i := 0; !t.Failed(); i++ {
			last := old.Status() != nats.CONNECTED
			wantPart(t, sendRequest(t, nc, "status.c._run", fmt.Sprintf(`{"op":"start","run":"r%d"}`, i))(), `"running"`)
			wantPart(t, sendRequest(t, nc, "status.c._run", fmt.Sprintf(`{"op":"end","run":"r%d","state":"completed"}`, i))(), `"completed"`)
			if last {
				break
			}
		}
		<-revoked
	})
}
