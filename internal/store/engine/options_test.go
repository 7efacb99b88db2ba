package engine_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestCalloutsAreEncryptedOnlyIfTheyCanLeaveProcess(t *testing.T) {
	t.Parallel()
	shipped := string(statuswire.DefaultNATSConfig())
	for _, c := range []struct {
		name, text string
		want       bool
	}{
		{"as shipped", shipped, false},
		{"with an xkey", strings.Replace(shipped, "account: AUTH", "account: AUTH\nxkey: $SEAL_KEY", 1), true},
		{"in a cluster", shipped + clusterConfig, true},
		{"with leaf nodes", shipped + "\nleafnodes { listen: 127.0.0.1:-1 }\n", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			opts := enginetest.Options(t)
			opts.Config = []byte(c.text)
			e, err := engine.New(opts)
			if err != nil {
				t.Fatal(err)
			}
			if got := e.SealsCallouts(); got != c.want {
				t.Errorf("SealsCallouts %v, want %v", got, c.want)
			}
		})
	}
}

func TestNativeWebSocketCanBeEnabled(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Config = append(statuswire.DefaultNATSConfig(), "\nwebsocket { listen: 127.0.0.1:-1, no_tls: true }\n"...)
	opts.NativeWebSocket = true
	e, err := engine.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	if !e.NativeWebSocket() {
		t.Error("NativeWebSocket is false")
	}
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		set  func(*engine.Options)
		want string
	}{
		{"no keys", func(o *engine.Options) { o.Keys = nil }, "keys are missing"},
		{"no directory", func(o *engine.Options) { o.StoreDir = "" }, "stream directory is not set"},
		{"an address without a port", func(o *engine.Options) { o.Listen = "localhost" }, `"localhost" is not host:port`},
		{"non-numeric port", func(o *engine.Options) { o.Listen = "localhost:nats" }, "number from 0 to 65535"},
		{"a port too high", func(o *engine.Options) { o.Listen = "localhost:70000" }, "number from 0 to 65535"},
		{"a short age", func(o *engine.Options) { o.Retention.MaxAge = 1 }, "too short"},
		{"few bytes", func(o *engine.Options) { o.Retention.MaxBytes = 10 }, "too small"},
		{"a negative count", func(o *engine.Options) { o.Retention.MaxPerSubject = -1 }, "negative"},
		{"a negative timeout", func(o *engine.Options) { o.ReadyTimeout = -1 }, "negative"},
	} {
		t.Run(c.name, func(t *testing.T) {
			opts := enginetest.Options(t)
			c.set(&opts)
			if _, err := engine.New(opts); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want one with %q", err, c.want)
			}
		})
	}
}
