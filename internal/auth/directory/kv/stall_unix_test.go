//go:build integration && unix

package kv_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

// After a process stall, access checks wait for a reload, which can take seconds. Publishing
// must not.
func TestCategoriesDoesNotBlockAfterStall(t *testing.T) {
	srv := startServer(t)
	d := kv.New(inProcess(t, srv), kv.Options{Peers: func(kvcache.WriteFunc) kvcache.WriteFunc { return func(string, uint64) {} }})
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Stop(context.Background()) })
	create(t, d, "c1")
	if err := srv.DisableJetStream(); err != nil { // prevents reloading the bucket
		t.Fatal(err)
	}
	stallProcess(t, 4*time.Second)

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := d.Admits(ctx, "c1", "alice"); !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("Admits served stale data after a stall: %v", err)
	}
	if all, err := d.Categories(ctx, "c1"); err != nil || len(all) == 0 {
		t.Errorf("Categories blocked: %v, %v", all, err)
	}
}

// stallProcess has a child process suspend this process for d.
func stallProcess(t *testing.T, d time.Duration) {
	t.Helper()
	script := fmt.Sprintf("kill -STOP %[1]d; sleep %.1[2]f; kill -CONT %[1]d", os.Getpid(), d.Seconds())
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// startServer starts a plain server with the bucket.
func startServer(t *testing.T) *server.Server {
	t.Helper()
	srv, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	srv.Start()
	t.Cleanup(func() { srv.Shutdown(); srv.WaitForShutdown() })
	makeBucket(t, srv, 1)
	return srv
}
