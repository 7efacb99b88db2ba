//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

func TestReplyIsCurrentIfWebhookCannotBeStored(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	w := s.recordWebhooks()
	for _, step := range []struct {
		user   status.UserID
		fields string
		want   status.RunState
	}{
		{"", `"op":"start"`, status.RunRunning},
		{"", `"op":"end","state":"failed"`, status.RunFailed},
		{"", `"op":"start","attempt":2`, status.RunRunning},
		{"", `"op":"ask","attempt":2,"question":"q","text":"Go?"`, status.RunWaiting},
		{"alice", `"op":"answer","question":"q","value":1`, status.RunRunning},
	} {
		w.failing.Store(true)
		reply := s.do(step.user, nil, `{"run":"r",%s}`, step.fields)
		w.failing.Store(false)
		if stored := s.get("r"); reply.State != step.want || reply.Rev != stored.Rev || w.last("r").State != step.want {
			t.Fatalf("%s: the reply is %+v, the run %+v, the webhook %+v", step.fields, reply, stored, w.last("r"))
		}
	}
}
