//go:build integration

package engine_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A failed sync shows only in the log at first, and in the stream's health after the next publish.
func TestNATSReportsWriteErrorInLogAndHealth(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	dir := filepath.Join(opts.StoreDir, statusDir)
	testkit.Must(t, os.Mkdir(filepath.Join(dir, "msgs", "index.db"), 0o700)) // makes every sync fail, because each opens this file
	testkit.Eventually(t, "the log line is recognized", func() bool {
		faults := e.Inspect()
		return len(faults) == 1 && faults[0].Stream == engine.StreamStatus && faults[0].Stays && faults[0].Cause == "write error"
	})
	testkit.Must(t, enginetest.Connect(t, e, natsconf.ComponentBroadcaster).Publish("ingest.c1.engine", nil))
	testkit.Eventually(t, "the health text is recognized", func() bool {
		fault := engine.FaultOf(engine.StreamHealth(e.Server(), natsconf.AccountStatus, engine.StreamStatus, false), dir)
		return fault.Stays && fault.Cause == "write error"
	})
}

func TestNATSLogsFailedRaftWrite(t *testing.T) {
	t.Parallel()
	var log logtest.Log
	options := enginetest.Cluster(t, 0)
	for i := range options {
		options[i].Logger = slog.New(slog.NewTextHandler(&log, nil))
	}
	engines := enginetest.StartAll(t, options)
	leader := leaderOfStatus(t, engines)
	follower := (leader + 1) % len(engines) // only a follower logs the line about the WAL
	logs, _ := filepath.Glob(filepath.Join(options[follower].StoreDir, "jetstream", natsconf.AccountSystem, "_js_", "S-*", "msgs"))
	nc := enginetest.Connect(t, engines[leader], natsconf.ComponentBroadcaster)
	testkit.Eventually(t, "the node reports the failed write", func() bool {
		for _, dir := range logs { // each time, because a snapshot replaces the directory
			if index := filepath.Join(dir, "index.db"); os.Mkdir(index, 0o700) != nil {
				if info, err := os.Stat(index); err == nil && !info.IsDir() {
					_ = os.Remove(index)
				}
			}
		}
		testkit.Must(t, nc.Publish("ingest.c1.engine", nil))
		faults := engines[follower].Inspect()
		return log.Count("] Error storing entry to WAL: ") > 0 && len(faults) > 0 && strings.Contains(faults[0].Detail, "is a directory")
	})
}

// The startup checks depend on these file names.
func TestNATSFileLayout(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Config = withJetStream(`key: "k1"`)
	e := enginetest.Start(t, opts)
	storeStatuses(t, e, 150)
	enginetest.Stop(t, e)
	for name := range strings.FieldsSeq("meta.inf meta.sum meta.key obs msgs/index.db msgs/1.blk msgs/1.key msgs/2.blk msgs/2.key") {
		if _, err := os.Stat(filepath.Join(opts.StoreDir, statusDir, name)); err != nil {
			t.Error(err)
		}
	}
}

// A crash can happen between the writes of a stream's configuration files.
func TestNATSRecoversStreamWithMissingConfigFiles(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"meta.inf", "meta.sum"} {
		opts := populatedStore(t)
		testkit.Must(t, os.Remove(filepath.Join(opts.StoreDir, "jetstream/STATE/streams/KV_directory", name)))
		if n := countConversations(t, opts); n != 1 {
			t.Errorf("without %s, %d of 1 conversations are left", name, n)
		}
	}
}
