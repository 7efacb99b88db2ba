//go:build e2e

package e2e

import (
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
	if len(blocks) != 1 {
		t.Fatalf("the stream has the blocks %q, want one", blocks)
	}
	block := blocks[0]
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

func TestOnlyPossibleDataLossChangesEpochAndFailsRuns(t *testing.T) {
	t.Parallel()
	type damage func(t *testing.T, dataDir string) (apply func())
	reboot := func(t *testing.T, dir string) func() { return func() { simulateReboot(t, dir) } }
	for name, c := range map[string]struct {
		damage             damage
		always, stop, lost bool
	}{
		"kill":                    {damage: func(*testing.T, string) func() { return func() {} }},
		"stop and reboot":         {damage: reboot, stop: true},
		"reboot with sync always": {damage: reboot, always: true},
		"reboot":                  {damage: reboot, lost: true},
		"block cut":               {damage: prepareTruncation, lost: true},
		"unsynced files emptied": {lost: true, damage: func(t *testing.T, dir string) func() {
			return func() { testkit.Must(t, os.WriteFile(filepath.Join(dir, "streams/running.seq"), nil, 0o600)) }
		}},
		"all files rolled back": {lost: true, damage: func(t *testing.T, dir string) func() {
			streams, saved := filepath.Join(dir, "streams"), t.TempDir()
			testkit.Must(t, os.CopyFS(saved, os.DirFS(streams)))
			return func() {
				testkit.Must(t, os.RemoveAll(streams))
				testkit.Must(t, os.CopyFS(streams, os.DirFS(saved)))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var flags []string
			if c.always {
				flags = syncIntervalFlags(t, "always")
			}
			p := newHTTPPublisher(t, startStatuswire(t, flags...), "c1")
			p.mustRun(t, "PUT", "r", "")
			p.post(t, deltaOf("r", "Do "))
			_, _, before := p.texts(t)
			apply := c.damage(t, p.s.DataDir)
			p.post(t, deltaOf("r", "NOT "))
			if c.stop {
				testkit.Must(t, p.s.Stop())
			}
			p.s.Kill()
			apply()

			p.s = startStatuswireIn(t, p.s.DataDir)
			_, _, after := p.texts(t)
			if (after != before) != c.lost {
				t.Fatalf("the epoch went from %s to %s", before, after)
			}
			if run := p.mustRun(t, "GET", "r", ""); c.lost && run.State != status.RunFailed {
				t.Errorf("the run is %s, want failed", run.State)
			} else if !c.lost {
				p.post(t, deltaOf("r", "delete"))
				p.wantRunText(t, "r", "Do NOT delete")
			}

			p.mustRun(t, "PUT", "next", "")
			p.s.Kill()
			p.s = startStatuswireIn(t, p.s.DataDir, "--config", settingsFile(t, "retention { max_per_subject: 20000 }\n"))
			if _, _, again := p.texts(t); again != after {
				t.Errorf("a kill and a new setting changed the epoch from %s to %s", after, again)
			}
			if run := p.mustRun(t, "GET", "next", ""); run.State != status.RunRunning {
				t.Errorf("a later run is %s after a kill", run.State)
			}
		})
	}
}
