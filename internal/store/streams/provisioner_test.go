//go:build integration

package streams_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestEnsureStreamInCluster(t *testing.T) {
	engines, _ := enginetest.StartCluster(t)
	js, err := jetstream.New(enginetest.Connect(t, engines[0], natsconf.ComponentStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	config := jetstream.StreamConfig{Name: "S", Subjects: []string{"s"}, MaxMsgSize: 7}
	var log bytes.Buffer
	provisioner := streams.Provisioner{Clustered: true, Replicas: 3, OnRetry: func(error) {}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	ensure := func(replicas int) (streams.Result, *jetstream.StreamInfo) {
		t.Helper()
		log.Reset()
		provisioner.Replicas = replicas
		result, err := provisioner.EnsureStream(t.Context(), js, config)
		if err != nil {
			t.Fatal(err)
		}
		s, err := js.Stream(t.Context(), "S")
		if err != nil {
			t.Fatal(err)
		}
		return result, s.CachedInfo()
	}
	if result, info := ensure(3); result.NeedsRetry || info.Config.Replicas != 3 || !result.Created.Equal(info.Created) {
		t.Errorf("made %+v, with %d replicas", result, info.Config.Replicas)
	}

	t.Run("does not lower replicas", func(t *testing.T) {
		if result, info := ensure(1); result.NeedsRetry || info.Config.Replicas != 3 {
			t.Errorf("made %+v, with %d replicas", result, info.Config.Replicas)
		}
	})
	t.Run("continues with too few nodes", func(t *testing.T) {
		config.MaxMsgSize = 8
		result, info := ensure(5)
		if !result.NeedsRetry || info.Config.Replicas != 3 || info.Config.MaxMsgSize != 8 {
			t.Errorf("made %+v, is %+v", result, info.Config)
		}
		if !strings.Contains(log.String(), "fewer replicas than configured") {
			t.Errorf("logged %q", log.String())
		}
	})
	t.Run("continues after an invalid update", func(t *testing.T) {
		config.Retention = jetstream.WorkQueuePolicy
		config.Storage = jetstream.MemoryStorage // cannot be changed on an existing stream
		if result, info := ensure(3); result.Created.IsZero() || info.Config.Storage != jetstream.FileStorage {
			t.Errorf("made %+v, is %+v", result, info.Config)
		}
		if !strings.Contains(log.String(), "leaving it unchanged") {
			t.Errorf("logged %q", log.String())
		}
	})
}
