//go:build machine && linux

package machine

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	// writesBeforeCut is how many acknowledgements the test waits for. The writer has many more to do.
	writesBeforeCut = 150
	newEpochWarning = "acknowledged writes may have been lost"
)

type acknowledgement struct {
	Seq   uint64
	Epoch string
}

// interrupted is what a writer knows after the power was cut. It has written a status and a delta
// in turns, whose texts are the run's id and the number of the write.
type interrupted struct {
	run  string
	acks []acknowledgement
}

func (w interrupted) text(write int) string { return fmt.Sprintf("%s-%d;", w.run, write) }

// earlierText is the text of a status that is several sync intervals older than the cut.
func (w interrupted) earlierText() string { return "before " + w.run }

func (w interrupted) last() acknowledgement { return w.acks[len(w.acks)-1] }

// checkPowerCuts cuts the power with the setting for speed, and then with the default.
func checkPowerCuts(g *guest) {
	const restart = "; sudo systemctl restart statuswire"
	g.run("echo 'sync_before_reply: false' | sudo tee --append /etc/statuswire/statuswire.conf" + restart)
	wantLossReported(g, cutPowerWhileWriting(g, "fast"))

	g.run("sudo sed --in-place /sync_before_reply/d /etc/statuswire/statuswire.conf")
	// The periodic sync must not make the test pass.
	g.run("echo 'jetstream { sync_interval: 1h }' | sudo tee --append /etc/statuswire/nats.conf" + restart)
	w := cutPowerWhileWriting(g, "default")
	wantNothingLost(g, w)
	wantApprovalsKept(g, w)
}

func cutPowerWhileWriting(g *guest, run string) interrupted {
	w := interrupted{run: run}
	g.run(asService + demo + "/runs/" + run + ` -X PUT -d '{"timeout":"1h"}'; sync`)
	// Only the server's own sync protects this status. The kernel would wait half a minute.
	g.run(asService + demo + `/statuses -d '{"category":"tool","text":"` + w.earlierText() + `"}'; sleep 5`)
	g.run(fmt.Sprintf(`
sw conversation create %[4]s --owner alice
%[1]s %[3]s/runs/%[4]s-asks -X PUT -d '{}'
%[1]s %[3]s/runs/%[4]s-asks/questions/open -X PUT -d '{"text":"Deploy?"}'
%[1]s %[3]s/runs/%[4]s-asks/questions/closed -X PUT -d '{"text":"Build?"}'
%[2]s %[3]s/runs/%[4]s-asks/questions/closed/answer -d '{"value":"before the cut"}'`, asService, asAlice, demo, run))
	g.start(fmt.Sprintf(`
token=$(cat service.token)
for ((i = 0; i < %[3]d; i++)); do
	fields='"category":"tool"'
	((i %% 2 == 0)) || fields='"category":"engine","run":"%[2]s","append":"answer"'
	((i == 0)) || echo next
	echo "url %[1]s/statuses"
	echo "oauth2-bearer $token"
	echo "data {$fields,\"text\":\"%[2]s-$i;\"}"
	echo no-buffer
done | curl --silent --show-error --config -`, demo, run, 10*writesBeforeCut))
	for {
		line, err := g.readLine()
		if err != nil && len(w.acks) >= writesBeforeCut {
			break
		}
		var ack acknowledgement
		if json.Unmarshal([]byte(line), &ack) != nil || ack.Seq == 0 {
			g.t.Fatalf("write %d gets %q (%v)", len(w.acks), line, err)
		}
		w.acks = append(w.acks, ack)
		if len(w.acks) == writesBeforeCut {
			testkit.Must(g.t, g.qemu.Process.Kill()) // the loop still reads what the guest has sent
		}
	}
	g.cutPower()
	g.boot()
	g.waitUntil(isServing)
	return w
}

// readHistory returns the stored texts by sequence.
func readHistory(g *guest) map[uint64]string {
	texts := map[uint64]string{}
	var end struct {
		NextAfter uint64 `json:"next_after"`
		More      bool
	}
	for end.More = true; end.More; {
		end.More = false
		for line := range strings.Lines(g.run(fmt.Sprintf(`%s "%s/history?after=%d"`, asAlice, demo, end.NextAfter))) {
			entry := struct {
				Seq    uint64
				Status struct{ Text string }
				End    any
			}{End: &end}
			testkit.Must(g.t, json.Unmarshal([]byte(line), &entry))
			texts[entry.Seq] = entry.Status.Text
		}
	}
	return texts
}

func (w interrupted) countLost(stored map[uint64]string) (lost int) {
	for write, ack := range w.acks {
		if stored[ack.Seq] != w.text(write) {
			lost++
		}
	}
	return lost
}

type runObject struct {
	State, Error string
	Parts        map[string]string
}

func readRun(g *guest, id string) (run runObject) {
	testkit.Must(g.t, json.Unmarshal([]byte(g.run(asAlice+demo+"/runs/"+id)), &run))
	return run
}

// resume returns the first events that a client gets after the last acknowledged status.
func resume(g *guest, w interrupted) string {
	id := fmt.Sprintf("%d-%s", w.last().Seq, w.last().Epoch)
	g.run(asService + demo + `/statuses -d '{"category":"tool","text":"after ` + w.run + `"}'`)
	return g.run(fmt.Sprintf(`sed '/"after %s"/q' < <(%s --no-buffer --max-time 60 -H 'Last-Event-ID: %s' %s/events >&1 2>/dev/null)`, w.run, asAlice, id, demo))
}

func wantLossReported(g *guest, w interrupted) {
	stored := readHistory(g)
	g.t.Logf("the setting for speed has lost %d of %d acknowledged writes", w.countLost(stored), len(w.acks))
	if !slices.Contains(slices.Collect(maps.Values(stored)), w.earlierText()) {
		g.t.Error("a status that is older than the sync interval is lost")
	}
	if run := readRun(g, w.run); run.State != "failed" || !strings.Contains(run.Error, "power cut") {
		g.t.Errorf("the open run is %q, with the error %q", run.State, run.Error)
	}
	events := resume(g, w)
	isReset := strings.Contains(events, "event: truncated") && strings.Contains(events, "a saved status")
	if isAhead := w.countLost(stored) > 0; isReset != isAhead {
		g.t.Errorf("a client that is ahead: %t, is reset: %t:\n%.500s", isAhead, isReset, events)
	}
	g.want("journalctl --boot --unit statuswire", newEpochWarning)
}

func wantNothingLost(g *guest, w interrupted) {
	if lost := w.countLost(readHistory(g)); lost > 0 {
		g.t.Errorf("%d of %d acknowledged writes are lost", lost, len(w.acks))
	}
	var answer strings.Builder
	for write := 1; write < len(w.acks); write += 2 {
		answer.WriteString(w.text(write))
	}
	if run := readRun(g, w.run); run.State != "running" || !strings.HasPrefix(run.Parts["answer"], answer.String()) {
		g.t.Errorf("the run is %+v, want the text %q", run, &answer)
	}
	if events := resume(g, w); strings.Contains(events, "event: truncated") || !strings.Contains(events, "after "+w.run) {
		g.t.Errorf("a client does not resume:\n%.500s", events)
	}
}

// wantApprovalsKept also checks the conversation that was created before the cut.
func wantApprovalsKept(g *guest, w interrupted) {
	run := demo + "/runs/" + w.run + "-asks"
	g.want("sw conversation show "+w.run, "alice")
	g.want(asAlice+run, `"state":"waiting"`, `"value":"before the cut"`)
	g.want(asAlice+run+`/questions/open/answer -d '{"value":"after the cut"}'`, `"state":"running"`)
}
