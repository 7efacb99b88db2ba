package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var update = flag.Bool("update", false, "rewrite the expected output in the scripts")

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"statuswire": main})
}

// TestScripts runs the scripts that need no server. The others are in test/e2e.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		UpdateScripts:       *update,
		RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"status": exitStatus,
			"keys":   makeKeys,
		},
	})
}

// exitStatus runs a command and checks its exit code, as in "status 2 statuswire nonsense".
func exitStatus(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: status code command...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := "0"
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		code = string(rune('0' + exit.ExitCode()))
	}
	if code != args[0] {
		ts.Fatalf("exit status is %s, want %s", code, args[0])
	}
}

// makeKeys creates the keys in a data directory, as the first start does.
func makeKeys(ts *testscript.TestScript, neg bool, args []string) {
	_, err := keys.Load(ts.MkAbs(args[0]))
	ts.Check(err)
}

func TestServeRunsUntilCanceled(t *testing.T) {
	defer goleak.VerifyNone(t)
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, log bytes.Buffer
	exited := make(chan int, 1)
	go func() { // exits on cancel
		exited <- run(ctx, strings.Fields("serve --http 127.0.0.1:0 --nats-listen 127.0.0.1:0"), streams{strings.NewReader(""), &out, &log})
	}()
	waitForFile(t, filepath.Join("data", "endpoints.json"))

	var stdout, stderr bytes.Buffer
	if code := run(t.Context(), []string{"conversation", "list"}, streams{strings.NewReader(""), &stdout, &stderr}); code != exitOK {
		t.Errorf("list: exit code %d, %s", code, stderr.String())
	}
	if stdout.String() != "no conversations\n" {
		t.Errorf("list printed %q", stdout.String())
	}

	stderr.Reset()
	if code := run(t.Context(), strings.Fields("serve --http 127.0.0.1:0 --nats-listen 127.0.0.1:0"), streams{strings.NewReader(""), &stdout, &stderr}); code != exitFailed ||
		stderr.String() != "statuswire: another server is using the data directory data: stop it, or choose another directory with --data\n" {
		t.Errorf("second server in the same data directory: exit code %d, %s", code, stderr.String())
	}

	cancel()
	if code := <-exited; code != exitOK {
		t.Errorf("serve: exit code %d\n%s%s", code, out.String(), log.String())
	}
	for _, want := range []string{"WebSocket  ws://127.0.0.1:", "NATS       nats://127.0.0.1:", "data       data\n", "ready\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("serve did not print %q:\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "demo") {
		t.Errorf("output mentions the demo without --demo:\n%s", out.String())
	}
}

func TestInvalidUTF8ArgumentIsRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"conversation", "create", "c1", "--owner", "caf\xe9"}, `argument 5, "caf\xe9": column 4: byte 0xe9 is not UTF-8: write it as UTF-8`},
		{[]string{"conversation", "create", "c1", "--owner=é\xff"}, `argument 4, "--owner=é\xff": column 10: byte 0xff is not UTF-8: write it as UTF-8`},
		{[]string{"session", "kick", "--user", "alice", "--reason", "\xc0\xaf"}, `argument 6, "\xc0\xaf": column 1: byte 0xc0 is not UTF-8: write it as UTF-8`},
		{[]string{"serve", "--data", "data\xe9"}, `argument 3, "data\xe9": column 5: byte 0xe9 is not UTF-8: write it as UTF-8`},
		{[]string{"token", "--user", "\ufffd"}, "--user: bad user id \"\ufffd\": it contains the replacement character U+FFFD: encode the id as UTF-8"},
	} {
		var out, stderr bytes.Buffer
		code := run(t.Context(), tt.args, streams{strings.NewReader(""), &out, &stderr})
		if code != exitUsage || stderr.String() != "statuswire: "+tt.want+"\n" || out.Len() > 0 {
			t.Errorf("%q: exit code %d, %s%s", tt.args, code, stderr.String(), out.String())
		}
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) > 0 {
		t.Errorf("files were created: %v, %v", entries, err)
	}
}

func TestServeReportsListenError(t *testing.T) {
	defer goleak.VerifyNone(t)
	t.Chdir(t.TempDir())
	var out, log bytes.Buffer
	code := run(t.Context(), strings.Fields("serve --http 203.0.113.1:1 --nats-listen 127.0.0.1:0"), streams{strings.NewReader(""), &out, &log})
	if code != exitFailed || !strings.Contains(log.String(), "statuswire: start the HTTP listener: listen tcp 203.0.113.1:1") {
		t.Errorf("exit code %d, %s%s", code, out.String(), log.String())
	}
}

func waitForFile(t *testing.T, file string) {
	t.Helper()
	testkit.Eventually(t, file+" exists", func() bool {
		_, err := os.Stat(file)
		return !errors.Is(err, fs.ErrNotExist)
	})
}
