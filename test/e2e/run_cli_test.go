//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

func TestRunCommands(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "token", "--user", "alice", "--ttl", "7d")
	wantContains(t, "run list", s.run(t, "run", "list"), "no runs")
	s.wantRunReply(t, "", "PUT runs/deploy:1", `{"title":"Deploy\u001b[2J","attempt":2}`, "running")
	s.wantRunReply(t, "", "PUT runs/deploy:1/questions/q", `{"attempt":2,"text":"Go?"}`, "waiting")
	line := strings.Repeat("x", 60_000)
	for range 3 {
		s.wantRunReply(t, "", "POST statuses", `{"category":"engine","run":"deploy:1","attempt":2,"append":"log","text":"`+line+`\n"}`, "seq")
	}
	s.wantRunReply(t, "", "PUT runs/other", "", "running")

	list := s.run(t, "run", "list", "--state", "waiting,failed")
	wantContains(t, "run list", list, "LAST HEARTBEAT", "deploy:1", `Deploy\x1b[2J`)
	if strings.Contains(list, "other") {
		t.Errorf("a running run is listed:\n%s", list)
	}
	wantContains(t, "run list", s.run(t, "run", "list", "--conversation", "c1", "--json"), `"id":"other"`, `"last_heartbeat"`)
	shown := s.run(t, "run", "show", "c1", "deploy:1")
	wantContains(t, "run show", shown, "q (open): Go?")
	if strings.Count(shown, line) != 3 {
		t.Errorf("run show has %d of 3 lines", strings.Count(shown, line))
	}
	wantContains(t, "run end", s.run(t, "run", "end", "c1", "deploy:1", "--reason", "stuck"), "as cancelled")
	s.wantRunReply(t, "", "POST runs/deploy:1/heartbeat", `{"attempt":2}`, `"error":"stuck"`)
}

func TestRunCommandsShowAndDeleteSteps(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.wantRunReply(t, "", "PUT runs/job", `{"queued":true}`, "running")
	s.wantRunReply(t, "", "PUT runs/rows", `{"parent":"job"}`, "running")
	s.wantRunReply(t, "", "POST statuses", `{"category":"engine","run":"rows","append":"log","text":"private"}`, "seq")
	s.wantRunReply(t, "", "PUT runs/rows/questions/q", `{"text":"Go?","approvers":["bob"]}`, "waiting")

	queued, steps := s.run(t, "run", "list", "--state", "queued"), s.run(t, "run", "list", "--conversation", "c1", "--parent", "job")
	if !strings.Contains(queued, "queued") || strings.Contains(queued, "rows") || !strings.Contains(steps, "rows") || strings.Contains(steps, "job") {
		t.Errorf("queued runs:\n%s\nsteps:\n%s", queued, steps)
	}
	wantContains(t, "run show", s.run(t, "run", "show", "c1", "job"), "state           queued", "0 running, 1 waiting")
	wantContains(t, "run show", s.run(t, "run", "show", "c1", "rows"), "parent          job", `approvers       ["bob"]`)

	wantContains(t, "run delete", s.run(t, "run", "delete", "c1", "job"), "deleted run job (steps: 1)")
	wantContains(t, "run list", s.run(t, "run", "list"), "no runs")
	tail := s.run(t, "tail", "c1", "--no-follow")
	wantContains(t, "tail", tail, "[job] Run deleted")
	if strings.Contains(tail, "private") {
		t.Errorf("the deleted text is shown:\n%s", tail)
	}
}
