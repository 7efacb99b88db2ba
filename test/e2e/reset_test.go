//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	shipped "github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/app"
)

// deleteStreamFiles removes the stream's files. The server must be stopped.
func deleteStreamFiles(t *testing.T, dataDir, stream string) {
	t.Helper()
	var paths []string
	err := filepath.WalkDir(dataDir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, filepath.Join("streams", stream)) {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) != 1 {
		t.Fatalf("the files of %s: %v, %v", stream, paths, err)
	}
	if err := os.RemoveAll(paths[0]); err != nil {
		t.Fatal(err)
	}
}

func numberedTexts(prefix string, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprintf("%s %d", prefix, i+1))
	}
	return texts
}

// expectReset reads a reset event, followed by statuses with the texts.
func (c *curl) expectReset(texts ...string) (id string) {
	c.t.Helper()
	if e := c.next(); e["event"] != "truncated" || e["data"] != `{"first_seq":1}` {
		c.t.Fatalf("got %v, want a reset event", e)
	}
	return c.expect(texts...)
}

// The status stream is lost while all clients are disconnected, and the new stream grows past
// their positions before they reconnect. The stream MARKS is unchanged.
func TestRecreatedStreamIsReportedAsReset(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startStatuswireIn(t, dir)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	proxy := s.startProxy(t)
	var followers []*follower
	for i, client := range unmodifiedClients {
		name := []string{tabID, "another-tab-6d1c1a9c7e21"}[i]
		followers = append(followers, startFollower(t, s, "ws://"+proxy.Address(), client, name, "status.c1.engine"))
	}
	events, filtered := startCurl(t, s, "c1/events", token), startCurl(t, s, "c1/events?categories=engine,tool&snapshot=true", token)
	p := newPublisher(t, s)
	p.publish("engine", numberedTexts("old", 5)...)
	for _, f := range followers {
		f.waitForStatus("old 5")
	}
	s.waitForCheckpoint(t, "engine", 5)
	id, filteredID := events.expect(numberedTexts("old", 5)...), filtered.expect(numberedTexts("old", 5)...)

	proxy.SetTarget("")
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	deleteStreamFiles(t, dir, "STATUS")
	s = startStatuswireIn(t, dir)
	p = newPublisher(t, s)
	all := numberedTexts("new", 20)
	p.publish("engine", all...)
	proxy.SetTarget(s.address())

	startCurl(t, s, "c1/events", token, "-H", "Last-Event-ID: "+id).expectReset(all...)
	startCurl(t, s, "c1/events?categories=engine,tool&snapshot=true", token, "-H", "Last-Event-ID: "+filteredID).expectReset(all...)
	for _, f := range followers {
		received := f.waitForStatus("new 20")
		received = slices.DeleteFunc(received, func(h followerEvent) bool { return strings.HasPrefix(h.Text, "old") })
		if got := eventTexts(received); !slices.Equal(got, all) {
			t.Errorf("received %v", got)
		}
		if received[0].Truncated != "1" {
			t.Errorf("first status of the new stream is %+v", received[0])
		}
	}
	wantHTTPError(t, s, "c1/history?after=5&epoch="+epochOf(id), token, 409, 20121)
}

// An operator deletes and re-creates the stream while the server is running.
func TestStreamRecreatedWhileServerRuns(t *testing.T) {
	t.Parallel()
	const publish = `publish: { allow: ["submit.*.*.*", "_INBOX.cli.>"` // the service's permissions
	conf := string(shipped.DefaultNATSConfig())
	if strings.Count(conf, publish) != 1 {
		t.Fatalf("nats.conf does not have %s once", publish)
	}
	opts := app.Options{DataDir: t.TempDir(), HTTP: "127.0.0.1:0"}
	opts.Engine.Listen = "127.0.0.1:0"
	opts.Engine.Config = []byte(strings.Replace(conf, publish, publish+`, "$JS.API.INFO", "$JS.API.STREAM.INFO.STATUS", "$JS.API.STREAM.DELETE.STATUS", "$JS.API.STREAM.CREATE.STATUS"`, 1))
	opts.Fanout.CheckEvery = time.Second
	a, err := app.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := a.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	e := a.Endpoints()
	s := &statuswire{Bin: binary(t), DataDir: opts.DataDir, HTTP: e.HTTP, WS: e.WS, NATS: e.NATS, Metrics: e.Metrics}
	needClient(t)
	runNodeTests(t, "node", append(nodeEnv(t, s), "STATUSWIRE_LEDGER="+ledgerFile(t)), "configured/anew.mjs")
}
