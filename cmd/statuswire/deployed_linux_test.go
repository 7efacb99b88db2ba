//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// mount replaces the files of a volume as the kubelet does, with fsGroup and defaultMode 0440.
func mount(t *testing.T, volume, version string, files map[string][]byte) {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Join(volume, version), 0o755))
	testkit.Must(t, os.Chmod(volume, 0o777|os.ModeSticky|os.ModeSetgid))
	old, _ := os.Readlink(filepath.Join(volume, "..data"))
	for name, text := range files {
		testkit.Must(t, os.WriteFile(filepath.Join(volume, version, name), text, 0o440))
		if old == "" {
			testkit.Must(t, os.Symlink("..data/"+name, filepath.Join(volume, name)))
		}
	}
	testkit.Must(t, os.Symlink(version, filepath.Join(volume, "..data_tmp")))
	testkit.Must(t, os.Rename(filepath.Join(volume, "..data_tmp"), filepath.Join(volume, "..data")))
	if old != "" {
		testkit.Must(t, os.RemoveAll(filepath.Join(volume, old)))
	}
}

func TestServeInContainer(t *testing.T) {
	dir := t.TempDir()
	data, volume := filepath.Join(dir, "volume"), filepath.Join(dir, "secret")
	testkit.Must(t, os.MkdirAll(filepath.Join(data, "lost+found"), 0o700))
	testkit.Must(t, os.Chmod(filepath.Join(data, "lost+found"), 0))
	testkit.Must(t, os.Chmod(data, 0o775|os.ModeSetgid))
	_, err := keys.Load(dir)
	testkit.Must(t, err)
	files, err := keys.Export(keys.Dir(dir))
	testkit.Must(t, err)
	ca := certificatetest.New(t, dir)
	files["tls.crt"], files["tls.key"] = ca.Issue(t, time.Now().AddDate(1, 0, 0), "old.example.com")
	files["main.conf"] = []byte("include tls.conf\nproxy_protocol: true\ntrusted_proxies: [\"127.0.0.1\"]\n")
	files["tls.conf"] = []byte(`tls { cert_file: "tls.crt", key_file: "tls.key" }`)
	mount(t, volume, "..1", files)

	socket := fmt.Sprintf("@statuswire-test-%d", os.Getpid())
	manager, err := net.ListenPacket("unixgram", socket)
	testkit.Must(t, err)
	defer manager.Close()
	expect := func(state string) {
		t.Helper()
		testkit.Must(t, manager.SetReadDeadline(time.Now().Add(time.Minute)))
		buf := make([]byte, 64)
		if n, _, err := manager.ReadFrom(buf); string(buf[:n]) != state {
			t.Fatalf("got %q, %v; want %s", buf[:n], err, state)
		}
	}
	command := func(line string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "statuswire", strings.Fields(line)...)
		cmd.Dir = dir
		cmd.Env = []string{"STATUSWIRE_DATA=" + data, "TMPDIR=/nonexistent", "NOTIFY_SOCKET=" + socket, "STATUSWIRE_PORT=tcp://127.0.0.1:80"}
		return cmd
	}
	mustRun := func(line string) {
		t.Helper()
		if out, err := command(line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	const serve = "serve --http 127.0.0.1:0 --nats-listen 127.0.0.1:0"
	var log logtest.Log
	server := command(serve + " --keys secret --config secret/main.conf --log-format json --log-level debug")
	server.Stdout, server.Stderr = &log, &log
	nohup, err := exec.LookPath("nohup")
	testkit.Must(t, err)
	server.Path, server.Args = nohup, append([]string{"nohup", server.Path}, server.Args[1:]...)
	testkit.Must(t, server.Start())
	expect("READY=1")
	testkit.Must(t, server.Process.Signal(syscall.SIGHUP)) // ignored under nohup
	mustRun("health")
	mustRun("health --live")
	endpoints, err := readEndpoints(data)
	testkit.Must(t, err)
	mustRun("health --http " + strings.Replace(endpoints.HTTP, "https://127.0.0.1", "0.0.0.0", 1))

	// A killed server's endpoints.json names a port that another server has taken.
	stale := t.TempDir()
	testkit.Must(t, endpoints.Write(stale))
	testkit.Must(t, os.WriteFile(filepath.Join(stale, "lock"), nil, 0o600))
	check := command("health --data " + stale)
	staleOut, _ := check.CombinedOutput()
	if check.ProcessState.ExitCode() != exitFailed {
		t.Errorf("health with a stale endpoints.json: %s", staleOut)
	}

	// A server is starting, and another one has its configured address.
	starting := t.TempDir()
	unlock, err := datalock.Lock(starting)
	testkit.Must(t, err)
	defer unlock()
	check = command("health --data " + starting)
	check.Env = append(check.Env, "STATUSWIRE_HTTP="+strings.TrimPrefix(endpoints.HTTP, "https://"))
	if out, err := check.CombinedOutput(); err == nil || !strings.Contains(string(out), "is starting") {
		t.Errorf("health while starting: %v: %s", err, out)
	}

	files["tls.crt"], files["tls.key"] = ca.Issue(t, time.Now().AddDate(1, 0, 0), "new.example.com")
	mount(t, volume, "..2", files)
	mustRun("token --user alice")
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "c.csv"), []byte("id,owner\nc1,alice\n"), 0o600))
	for _, tt := range [][2]string{{"conversation import c.csv", "\rimporting"}, {"backup b.zip", "\rbacking up"}, {"restore --replace b.zip", "\ruploading"}} {
		cmd := command(tt[0])
		terminal, err := pty.Start(cmd)
		testkit.Must(t, err)
		out, _ := io.ReadAll(terminal) // ends with EIO
		terminal.Close()
		if err := cmd.Wait(); err != nil || !strings.Contains(string(out), tt[1]) {
			t.Errorf("%s on a terminal: %v: %q", tt[0], err, out)
		}
	}
	var piped strings.Builder
	backup := command("backup -")
	backup.Stderr, backup.Stdout = &piped, io.Discard
	if err := backup.Run(); err != nil || strings.Contains(piped.String(), "\r") {
		t.Errorf("backup into a pipe: %v: %q", err, piped.String())
	}
	for deadline := time.Now().Add(30 * time.Second); log.Count("new.example.com") == 0; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the swapped certificate was not loaded")
		}
	}

	testkit.Must(t, server.Process.Signal(os.Interrupt))
	expect("STOPPING=1")
	testkit.Must(t, server.Wait())
	for line := range strings.Lines(log.String()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
	if log.Count(`"from":"nats-server"`) == 0 {
		t.Error("the log has no line of nats-server")
	}
	if entries, _ := os.ReadDir(volume); len(entries) != len(files)+2 {
		t.Errorf("the keys directory has changed: %v", entries)
	}
	if out, err := command(serve).CombinedOutput(); err == nil || !strings.Contains(string(out), "add --keys") {
		t.Errorf("serve without --keys: %v: %s", err, out)
	}
}
