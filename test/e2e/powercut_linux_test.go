//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// prepareTruncation returns a function that truncates the status stream to its current size.
func prepareTruncation(t *testing.T, dataDir string) (cut func()) {
	t.Helper()
	blocks, _ := filepath.Glob(filepath.Join(dataDir, "streams/jetstream/STATUS/streams/STATUS/msgs/*.blk"))
	block := slices.MaxFunc(blocks, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	info, err := os.Stat(block)
	testkit.Must(t, err)
	return func() { testkit.Must(t, os.Truncate(block, info.Size())) }
}

// simulateReboot changes the boot id that a server has recorded, if any.
func simulateReboot(t *testing.T, dataDir string) {
	t.Helper()
	path := filepath.Join(dataDir, "streams/running.json")
	info, err := os.Stat(path)
	if os.IsNotExist(err) {
		return
	}
	text, err := os.ReadFile(path)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(path, regexp.MustCompile(`"boot_id":"[^"]+"`).ReplaceAll(text, []byte(`"boot_id":"earlier"`)), 0o600))
	testkit.Must(t, os.Chtimes(path, info.ModTime(), info.ModTime()))
}

// wantValidPosition checks whether the server accepts a position in the conversation.
func (p httpPublisher) wantValidPosition(t *testing.T, epoch string, seq uint64, want bool) {
	t.Helper()
	path := fmt.Sprintf("/v1/conversations/%s/history?epoch=%s&after=%d", p.conversation, epoch, seq)
	wantCode := map[bool]int{true: 200, false: 409}[want]
	if code, body := p.s.get(t, path, p.s.run(t, "token", "--user", "alice")); code != wantCode {
		t.Fatalf("%s: got %d %s, want %d", path, code, body, wantCode)
	}
}

func syncIntervalFlags(t *testing.T, interval string) []string {
	return []string{"--nats", settingsFile(t, "jetstream { sync_interval: "+interval+" }\n")}
}

func TestAllTransportsReportResetAfterPowerCut(t *testing.T) {
	t.Parallel()
	config := settingsFile(t, "phoenix { enabled: true }\n")
	s := startStatuswire(t, "--config", config)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token, proxy := s.run(t, "token", "--user", "alice"), s.startProxy(t)
	named := startFollower(t, s, "ws://"+proxy.Address(), unmodifiedClients[0], tabID, "status.c1.engine")
	events := startCurl(t, s, "c1/events", token)
	phoenix := newTransportClient(t, "phoenix", s, token).(*phoenixTransport)
	subscribe := func() {
		if code := phoenix.subscribe(subscribeOptions{conversation: "c1"}); code != "" {
			t.Fatalf("Phoenix: %s", code)
		}
	}
	expectPhoenix := func(texts ...string) {
		for _, want := range texts {
			if e := phoenix.next(); e.text+e.code != want {
				t.Fatalf("Phoenix: got %+v, want %q", e, want)
			}
		}
	}
	subscribe()

	var kept []string
	for round := range 2 {
		cut := prepareTruncation(t, s.DataDir)
		lost, later := numberedTexts(fmt.Sprint("lost", round), 5), numberedTexts(fmt.Sprint("later", round), 7)
		last := newPublisher(t, s).publish("engine", lost...)
		id := events.expect(lost...)
		expectPhoenix(lost...)
		named.waitForStatus(lost[4])
		s.waitForCheckpoint(t, "engine", last)

		proxy.SetTarget("")
		s.Kill()
		phoenix.disconnect()
		cut()
		s = startStatuswireIn(t, s.DataDir, "--config", config)
		newPublisher(t, s).publish("engine", later...)
		kept = append(kept, later...)

		wantHTTPError(t, s, fmt.Sprintf("c1/history?after=%d&epoch=%s", last, epochOf(id)), token, 409, 20121)
		events = startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+id)
		events.expectReset(kept...)
		phoenix.server = s
		subscribe()
		expectPhoenix(append([]string{"gap"}, kept...)...)
		proxy.SetTarget(s.address())
		received := named.waitForStatus(later[6])
		if received = received[max(len(received)-len(kept), 0):]; !slices.Equal(eventTexts(received), kept) || received[0].Truncated != "1" {
			t.Fatalf("the NATS client got %+v", received)
		}
		latestOverSSE(t, s, "alice", "?follow=false").expect("status c1 "+later[6], "ready", "end")
	}
}

func TestOnlyPossibleLossOfAcknowledgedWritesFailsRuns(t *testing.T) {
	t.Parallel()
	type damage func(t *testing.T, dataDir string) (apply func())
	reboot := func(t *testing.T, dir string) func() { return func() { simulateReboot(t, dir) } }
	empty := func(t *testing.T, dir string) func() {
		return func() { testkit.Must(t, os.WriteFile(filepath.Join(dir, "streams/running.seq"), nil, 0o600)) }
	}
	for name, c := range map[string]struct {
		damage                    damage
		always, speed, stop, lost bool
	}{
		"kill":                              {damage: func(*testing.T, string) func() { return func() {} }},
		"stop and reboot":                   {damage: reboot, stop: true},
		"reboot with sync always":           {damage: reboot, always: true},
		"reboot":                            {damage: reboot},
		"reboot with speed":                 {damage: reboot, speed: true, lost: true},
		"block cut":                         {damage: prepareTruncation, lost: true},
		"unsynced files emptied":            {damage: empty},
		"unsynced files emptied with speed": {damage: empty, speed: true, lost: true},
		"all files rolled back": {lost: true, damage: func(t *testing.T, dir string) func() {
			saved := copyStreams(t, dir)
			return func() { putCopyBack(t, dir, saved) }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var flags []string
			if c.always {
				flags = syncIntervalFlags(t, "always")
			}
			if c.always || c.speed {
				flags = append(flags, "--config", settingsFile(t, "sync_before_reply: false\n"))
			}
			p := newHTTPPublisher(t, startStatuswire(t, flags...), "c1")
			p.mustRun(t, "PUT", "r", "")
			p.post(t, deltaOf("r", "Do "))
			_, kept, epoch := p.texts(t)
			apply := c.damage(t, p.s.DataDir)
			p.post(t, deltaOf("r", "NOT "))
			if c.stop {
				testkit.Must(t, p.s.Stop())
			}
			p.s.Kill()
			apply()

			p.s = startStatuswireIn(t, p.s.DataDir)
			p.wantValidPosition(t, epoch, kept, true)
			if run := p.mustRun(t, "GET", "r", ""); c.lost && run.State != status.RunFailed {
				t.Errorf("the run is %s, want failed", run.State)
			} else if !c.lost {
				p.post(t, deltaOf("r", "delete"))
				p.wantRunText(t, "r", "Do NOT delete")
			}

			p.mustRun(t, "PUT", "next", "")
			_, kept, epoch = p.texts(t)
			p.s.Kill()
			p.s = startStatuswireIn(t, p.s.DataDir, "--config", settingsFile(t, "retention { max_per_subject: 20000 }\n"))
			p.wantValidPosition(t, epoch, kept, true)
			if run := p.mustRun(t, "GET", "next", ""); run.State != status.RunRunning {
				t.Errorf("a later run is %s after a kill", run.State)
			}
		})
	}
}
