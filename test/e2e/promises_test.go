//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestResumeCreatesNoConsumer(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	proxy, p := s.startProxy(t), newPublisher(t, s)
	f := startFollower(t, s, "ws://"+proxy.Address(), unmodifiedClients[0], tabID, "status.c1.engine")
	s.waitForCheckpoint(t, "engine", p.publish("engine", "seen"))
	proxy.SetTarget()
	proxy.Each((*proxytest.Conn).Cut)
	p.publish("engine", "missed")
	proxy.SetTarget(s.address())
	f.waitForStatus("missed")

	js, err := jetstream.New(connectAs(t, s, "operator"), longJetStreamTimeout)
	testkit.Must(t, err)
	stream, err := js.Stream(t.Context(), "STATUS")
	testkit.Must(t, err)
	if n := stream.CachedInfo().State.Consumers; n != 0 {
		t.Errorf("the stream has %d consumers", n)
	}
}

// Each view opens while statuses of several categories are being stored.
func TestSubscribeFlushAndHistoryMissNothing(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	service := connectAs(t, s, "service")
	user, err := nats.Connect(s.WS, nats.Token(s.run(t, "token", "--user", "alice")), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer user.Close()
	want := numberedTexts("status", 90)
	for view := range 5 {
		id := fmt.Sprint("c", view)
		p := newHTTPPublisher(t, s, id)
		publish := func(texts []string) {
			for i, text := range texts {
				testkit.Must(t, service.Publish("status."+id+[]string{".engine", ".tool"}[i%2], fmt.Appendf(nil, `{"text":%q}`, text)))
			}
		}
		publish(want[:30])
		live, err := user.SubscribeSync("status." + id + ".*")
		testkit.Must(t, err)
		publish(want[30:60])
		testkit.Must(t, user.FlushTimeout(testkit.WaitLimit))
		history, _, _ := p.texts(t)
		publish(want[60:])

		if !slices.Equal(history, want[:len(history)]) {
			t.Fatalf("the history is not in the order sent: %q", history)
		}
		for missing := slices.Clone(want[len(history):]); len(missing) > 0; {
			m, err := live.NextMsg(testkit.WaitLimit)
			if err != nil {
				t.Fatalf("the view misses %q: %v", missing, err)
			}
			missing = slices.DeleteFunc(missing, func(text string) bool { return bytes.Contains(m.Data, []byte(`"`+text+`"`)) })
		}
		p.wantTexts(t, want...)
	}
}

// The stream forgets the ids of removed statuses at a restart, so only the run can know them.
func TestRunRecognizesOldDeltaIDs(t *testing.T) {
	t.Parallel()
	p := newHTTPPublisher(t, startStatuswire(t), "c1")
	p.mustRun(t, "PUT", "r", "")
	first := deltaOf("r", "first")
	p.wantPostCode(t, 200, first, "Idempotency-Key: first")
	lines, text := deltaLines("r", 65_535)
	p.post(t, lines, ndjsonType, "Idempotency-Key: rest").want(t, "200 stored 65535 duplicates 0 false")
	p.s.Kill()
	p.s = startStatuswireIn(t, p.s.DataDir)
	for _, state := range []string{"open", "ended"} {
		if r := p.post(t, first, "Idempotency-Key: first"); r.Code != 200 || !r.Duplicate {
			t.Errorf("a retry in the %s run: %+v", state, r)
		}
		p.mustRun(t, "POST", "r/end", `{"state":"completed"}`)
	}
	p.wantRunText(t, "r", "first"+text)
}

func TestOnlyHashOfBearerTokenIsStored(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	token := newHTTPPublisher(t, s, "c1").withKey(t, "ci").token
	testkit.Must(t, s.Stop())
	secret := strings.TrimPrefix(token, "swk_ci_")
	if bits := 5 * len(secret); bits < 256 { // base32
		t.Errorf("the token has only %d bits", bits)
	}
	stored, dir := []byte(s.Log()), os.DirFS(s.DataDir)
	testkit.Must(t, fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := fs.ReadFile(dir, path)
		stored = append(stored, data...)
		return err
	}))
	if bytes.Contains(stored, []byte(secret)) {
		t.Error("the token is in the data directory or the log")
	}
	if !bytes.Contains(stored, []byte(keys.HashToken(token))) {
		t.Error("the token's hash was not found: is the data still stored as plain text?")
	}
}

func TestCheckWarnsAboutPublicAddressWithoutTLS(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]bool{"0.0.0.0:0": true, "127.0.0.1:0": false} {
		out, err := exec.CommandContext(t.Context(), binary(t), "check", "--config", settingsFile(t, fmt.Sprintf("http: %q\n", address))).CombinedOutput()
		if err != nil || bytes.Contains(out, []byte("neither TLS nor a trusted proxy")) != want {
			t.Errorf("%s: %v: %s", address, err, out)
		}
	}
}

func TestSnapshotSkipsLowerPriorities(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	p := newHTTPPublisher(t, s, "c1")
	p.wantPostCode(t, 200, `{"category":"tool","text":"skipped"}`)
	p.wantPostCode(t, 200, `{"category":"engine","text":"kept","priority":"high"}`)
	startCurl(t, s, "c1/events?snapshot=true&min_priority=high", s.run(t, "token", "--user", "alice")).expect("kept")
	p.wantTexts(t, "skipped", "kept")
}
