//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// A reader must be reset exactly if it has a status that the stream's lineage lacks, and must get every
// status that it does not have. Readers are away for some steps, so their positions are of any earlier start.
func TestResumesMissNothingAndResetOnlyAfterLoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			w := newStartsWorld(t, seed)
			w.takeCopy()
			w.takeBackup()
			steps := []func(){w.restart, w.kill, w.move, w.takeCopy, w.takeHotCopy, w.restoreCopy, w.restoreCopy, w.takeBackup, w.restoreBackup, w.cutPower}
			steps = slices.Concat(steps, steps)
			w.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
			for _, step := range steps {
				w.publishAndResume()
				step()
			}
			w.publishAndResume()
			if w.resets == 0 || w.resumes == 0 {
				t.Errorf("%d resets and %d resumes: the seed must have both", w.resets, w.resumes)
			}
		})
	}
}

// assigned is a sequence of the stream. A restored backup removes statuses, but their sequences stay assigned.
type assigned struct {
	text    string
	removed bool
}

// lineage is everything that a stream has assigned, in order.
type lineage []assigned

func (l lineage) continues(earlier lineage) bool {
	return len(earlier) <= len(l) && slices.EqualFunc(earlier, l[:len(earlier)], func(a, b assigned) bool { return a.text == b.text })
}

func (l lineage) stored() (texts []string) {
	for _, a := range l {
		if !a.removed {
			texts = append(texts, a.text)
		}
	}
	return texts
}

// withRemoved returns l followed by the rest of longer, as removed statuses.
func (l lineage) withRemoved(longer lineage) lineage {
	result := slices.Clone(l)
	for _, a := range longer[len(l):] {
		result = append(result, assigned{a.text, true})
	}
	return result
}

// startsReader reads up to the status last, and keeps its position for the next call.
type startsReader struct {
	name string
	has  lineage
	read func(last string) (reset bool, texts []string)
}

type savedData struct {
	path    string
	lineage lineage
	start   *lineage // all that was ever assigned until the end of the start in which it was saved
}

type startsWorld struct {
	t               *testing.T
	random          *rand.Rand
	s               *statuswire
	config, token   string
	lineage         lineage
	start           *lineage
	copy, backup    savedData
	readers         []*startsReader
	published       int
	resets, resumes int
}

func newStartsWorld(t *testing.T, seed uint64) *startsWorld {
	w := &startsWorld{t: t, random: rand.New(rand.NewPCG(seed, 0)), start: new(lineage)}
	w.config = settingsFile(t, "phoenix { enabled: true }\n")
	w.s = startStatuswire(t, "--config", w.config)
	w.s.run(t, "conversation", "create", "c1", "--owner", "alice")
	w.token = w.s.run(t, "token", "--user", "alice")
	w.publish()
	for range 3 {
		w.readers = append(w.readers, w.natsReader(), w.sseReader(), w.phoenixReader())
	}
	for _, r := range w.readers {
		w.resume(r)
	}
	return w
}

func (w *startsWorld) publish() {
	var texts []string
	for range 1 + w.random.IntN(6) {
		w.published++
		texts = append(texts, strconv.Itoa(w.published))
		w.lineage = append(slices.Clip(w.lineage), assigned{text: strconv.Itoa(w.published)})
	}
	*w.start = w.lineage
	publishTexts(w.t, w.s, "status.c1.engine", texts...)
}

func (w *startsWorld) publishAndResume() {
	w.publish()
	for _, r := range w.readers {
		if w.random.IntN(2) == 0 {
			w.resume(r)
		}
	}
}

func (w *startsWorld) resume(r *startsReader) {
	want := w.lineage.stored()
	isValid := w.lineage.continues(r.has)
	if isValid {
		want = w.lineage[len(r.has):].stored()
		w.resumes++
	} else {
		w.resets++
	}
	if reset, got := r.read(want[len(want)-1]); reset == isValid || !slices.Equal(got, want) {
		w.t.Fatalf("%s had %v of %v, and got %v with reset: %t", r.name, r.has, w.lineage, got, reset)
	}
	r.has = w.lineage
}

func (w *startsWorld) launch(step string) {
	w.t.Log(step)
	w.s = startStatuswireIn(w.t, w.s.DataDir, "--config", w.config)
	w.start = new(lineage)
}

func (w *startsWorld) stop() { testkit.Must(w.t, w.s.Stop()) }

func (w *startsWorld) restart() {
	w.stop()
	w.launch("restart")
}

func (w *startsWorld) kill() {
	w.s.Kill()
	w.launch("kill")
}

func (w *startsWorld) move() {
	w.stop()
	putCopyBack(w.t, w.s.DataDir, copyStreams(w.t, w.s.DataDir))
	w.launch("move")
}

func (w *startsWorld) takeCopy() {
	w.stop()
	w.takeHotCopy()
	w.launch("restart after the copy")
	w.publish()
}

func (w *startsWorld) takeHotCopy() {
	w.t.Log("copy")
	w.copy = savedData{path: copyStreams(w.t, w.s.DataDir), lineage: w.lineage}
}

func (w *startsWorld) restoreCopy() {
	w.stop()
	putCopyBack(w.t, w.s.DataDir, w.copy.path)
	w.lineage = w.copy.lineage
	w.launch("restored copy")
}

func (w *startsWorld) takeBackup() {
	w.t.Log("backup")
	w.backup = savedData{filepath.Join(w.t.TempDir(), "backup"), w.lineage, w.start}
	w.s.run(w.t, "backup", w.backup.path)
}

// restoreBackup skips the sequences that followed the backup, as far as the server can know of them.
func (w *startsWorld) restoreBackup() {
	w.t.Log("restored backup")
	w.s.run(w.t, "restore", "--replace", w.backup.path)
	if w.lineage.continues(w.backup.lineage) {
		w.lineage = w.backup.lineage.withRemoved(w.lineage)
		return
	}
	w.lineage = w.backup.lineage.withRemoved(*w.backup.start)
	w.start = new(lineage)
}

func (w *startsWorld) cutPower() {
	synced := w.lineage
	cut := prepareTruncation(w.t, w.s.DataDir)
	w.publishAndResume()
	w.s.Kill()
	cut()
	simulateReboot(w.t, w.s.DataDir)
	w.lineage = synced
	w.launch("power cut")
}

// natsReader makes history requests, as the protocol's reference describes.
func (w *startsWorld) natsReader() *startsReader {
	position := map[string]any{}
	return &startsReader{name: "NATS", read: func(string) (reset bool, texts []string) {
		nc, err := nats.Connect(w.s.WS, nats.Token(w.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(w.t, err)
		defer nc.Close()
		replies, err := nc.SubscribeSync(nc.NewInbox())
		testkit.Must(w.t, err)
		ask := func() {
			body, _ := json.Marshal(position)
			testkit.Must(w.t, nc.PublishRequest("edge.c1.history", replies.Subject, body))
		}
		for ask(); ; {
			m, err := replies.NextMsg(testkit.WaitLimit)
			testkit.Must(w.t, err)
			switch {
			case m.Header.Get(status.HeaderCount) != "":
				position["epoch"] = m.Header.Get(status.HeaderEpoch)
				position["after"] = json.Number(m.Header.Get(status.HeaderNextAfter))
				return reset, texts
			case m.Header.Get(status.HeaderSequence) != "":
				texts = append(texts, statusText(m.Data))
			case !reset && status.ErrorOf(m.Data).Is(status.ErrAheadOfStream):
				reset = true
				clear(position)
				ask()
			default:
				w.t.Fatalf("the history failed: %s", m.Data)
			}
		}
	}}
}

func (w *startsWorld) sseReader() *startsReader {
	id := "0"
	return &startsReader{name: "SSE", read: func(last string) (reset bool, texts []string) {
		events := startCurl(w.t, w.s, "c1/events", w.token, "-H", "Last-Event-ID: "+id)
		defer func() { _ = events.cmd.Process.Kill() }()
		for !slices.Contains(texts, last) {
			switch e := events.next(); e["event"] {
			case "truncated":
				reset = true
			case "status":
				texts = append(texts, e.text())
				id = e["id"]
			default:
				w.t.Fatalf("SSE: got %v", e)
			}
		}
		return reset, texts
	}}
}

func (w *startsWorld) phoenixReader() *startsReader {
	client := newTransportClient(w.t, "phoenix", w.s, w.token).(*phoenixTransport)
	client.lastIDs["c1"] = "0"
	return &startsReader{name: "Phoenix", read: func(last string) (reset bool, texts []string) {
		client.server = w.s
		defer client.disconnect()
		if code := client.subscribe(subscribeOptions{conversation: "c1", categories: []string{"engine"}}); code != "" {
			w.t.Fatalf("Phoenix: %s", code)
		}
		for !slices.Contains(texts, last) {
			switch e := client.next(); e.code {
			case "gap":
				reset = true
			case "":
				texts = append(texts, e.text)
			default:
				w.t.Fatalf("Phoenix: got %+v", e)
			}
		}
		return reset, texts
	}}
}

// copyStreams copies the store directory, and returns the path of the copy.
func copyStreams(t *testing.T, dataDir string) string {
	t.Helper()
	saved := filepath.Join(t.TempDir(), "streams")
	testkit.Eventually(t, "a copy during which no file is renamed", func() bool {
		testkit.Must(t, os.RemoveAll(saved))
		return os.CopyFS(saved, os.DirFS(filepath.Join(dataDir, "streams"))) == nil
	})
	return saved
}

func putCopyBack(t *testing.T, dataDir, saved string) {
	t.Helper()
	streams := filepath.Join(dataDir, "streams")
	testkit.Must(t, os.RemoveAll(streams))
	testkit.Must(t, os.CopyFS(streams, os.DirFS(saved)))
}

// The files of a stopped server's copy look like those of a move. A client of the undone start reveals it.
func TestClientOfUndoneStartFailsOnlyEarlierRuns(t *testing.T) {
	t.Parallel()
	p := newHTTPPublisher(t, startStatuswire(t), "c1")
	token := p.s.run(t, "token", "--user", "alice")
	restart := func(whileStopped func()) {
		testkit.Must(t, p.s.Stop())
		whileStopped()
		p.s = startStatuswireIn(t, p.s.DataDir)
	}
	state := func(run string) status.RunState { return p.mustRun(t, "GET", run, "").State }
	p.mustRun(t, "PUT", "earlier", "")
	_, _, listed := p.texts(t)
	var saved string
	restart(func() { saved = copyStreams(t, p.s.DataDir) })
	p.post(t, deltaOf("earlier", "NOT "))
	_, seq, undone := p.texts(t)
	restart(func() { putCopyBack(t, p.s.DataDir, saved) })
	p.mustRun(t, "PUT", "later", "")

	resume := func(epoch string) {
		wantHTTPError(t, p.s, fmt.Sprintf("c1/history?after=%d&epoch=%s", seq, epoch), token, 409, 20121)
	}
	resume(listed)
	resume(undone[:len(undone)-6] + "000000")
	restart(func() {})
	if got := state("earlier"); got != status.RunRunning {
		t.Fatalf("the run is %s after invented positions", got)
	}
	resume(undone)
	testkit.Eventually(t, "the earlier run to fail", func() bool { return state("earlier") == status.RunFailed })
	if got := state("later"); got != status.RunRunning {
		t.Errorf("the run that began on the copy is %s", got)
	}
}
