//go:build machine && linux

package machine

import (
	"archive/tar"
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	guestDir = "../../.tools/guest"
	// silenceLimit ends a guest that hangs. Emulation makes a command tens of times slower.
	silenceLimit = 10 * time.Minute
)

// files are the contents of files in the guest's home directory, by name.
type files map[string][]byte

// releaseFiles reads one file in dist/ for each pattern.
func releaseFiles(t *testing.T, patterns ...string) files {
	t.Helper()
	all := files{}
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join("../../dist", pattern))
		if len(found) != 1 {
			t.Fatalf("dist/%s matches %v", pattern, found)
		}
		content, err := os.ReadFile(found[0])
		testkit.Must(t, err)
		all[filepath.Base(found[0])] = content
	}
	return all
}

// guest is a virtual machine without a network. testdata/agent.sh runs its scripts.
type guest struct {
	t       *testing.T
	dir     string // has the disks
	console logtest.Log
	// functions precedes each script, like the definitions in a user's shell.
	functions string

	qemu    *exec.Cmd
	scripts io.Writer
	output  *bufio.Reader
}

// newGuest boots an empty machine that has the files in its home directory.
func newGuest(t *testing.T, home ...files) *guest {
	t.Helper()
	g := &guest{t: t, dir: t.TempDir()}
	if out, err := exec.Command("cp", "--sparse=always", guestDir+"/root.img", g.dir).CombinedOutput(); err != nil {
		t.Fatalf("run make test-machine to build the guest: %v: %s", err, out)
	}
	writeTar(t, g.dir+"/files.tar", home)
	t.Cleanup(func() {
		g.cutPower()
		if text := g.console.String(); t.Failed() {
			t.Logf("the guest's console:\n%s", text[max(0, len(text)-4000):])
		}
	})
	g.boot()
	return g
}

func writeTar(t *testing.T, path string, sets []files) {
	file, err := os.Create(path)
	testkit.Must(t, err)
	defer file.Close()
	archive := tar.NewWriter(file)
	for _, set := range sets {
		for name, content := range set {
			testkit.Must(t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))}))
			_, err := archive.Write(content)
			testkit.Must(t, err)
		}
	}
	testkit.Must(t, archive.Close())
	_, err = file.Write(make([]byte, 10240)) // tar reads whole records
	testkit.Must(t, err)
}

func (g *guest) boot() {
	g.t.Helper()
	g.qemu = exec.Command("qemu-system-x86_64",
		// With -icount, the guest's clock counts instructions, so its timeouts do not depend on the host's load.
		"-accel", "tcg", "-icount", "shift=0", "-smp", "1", "-m", "3072",
		"-nodefaults", "-display", "none", "-nic", "none", "-no-reboot",
		"-kernel", guestDir+"/vmlinuz",
		"-append", "root=/dev/nvme0n1 rw rootwait console=ttyS0 quiet panic=-1 mitigations=off",
		// Each disk has its own driver, because Linux names NVMe disks in the order in which it finds them.
		"-drive", "if=none,id=root,format=raw,cache=unsafe,file="+g.dir+"/root.img", "-device", "nvme,serial=root,drive=root",
		"-drive", "if=none,id=files,format=raw,file="+g.dir+"/files.tar", "-device", "virtio-blk-pci,drive=files",
		"-device", "virtio-rng-pci",
		"-chardev", "file,id=console,path=/dev/stderr", "-serial", "chardev:console",
		"-chardev", "stdio,id=agent,signal=off", "-device", "virtio-serial-pci", "-device", "virtserialport,chardev=agent")
	g.qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	g.qemu.Stderr = &g.console
	var err error
	g.scripts, err = g.qemu.StdinPipe()
	testkit.Must(g.t, err)
	output, err := g.qemu.StdoutPipe()
	testkit.Must(g.t, err)
	g.output = bufio.NewReader(output)
	testkit.Must(g.t, g.qemu.Start())
	start := time.Now()
	g.finish("the boot")
	g.t.Logf("booted in %v", time.Since(start).Round(time.Second))
}

// cutPower loses everything that the guest's kernel has not written to the disk.
func (g *guest) cutPower() {
	if g.qemu.Process != nil {
		_ = g.qemu.Process.Kill()
		_ = g.qemu.Wait()
	}
}

// start begins a bash script, which ends at its first failing command.
func (g *guest) start(script string) {
	g.t.Helper()
	_, err := fmt.Fprintln(g.scripts, base64.StdEncoding.EncodeToString([]byte(g.functions+script)))
	testkit.Must(g.t, err)
}

// readLine returns the next line of the script's standard output and error.
func (g *guest) readLine() (string, error) {
	process := g.qemu.Process
	watchdog := time.AfterFunc(silenceLimit, func() { _ = process.Kill() })
	defer watchdog.Stop()
	return g.output.ReadString('\n')
}

// finish returns the script's remaining output, and fails the test unless the script succeeds.
func (g *guest) finish(what string) string {
	g.t.Helper()
	var out strings.Builder
	for {
		line, err := g.readLine()
		switch code, isEnd := strings.CutPrefix(line, "#exit "); {
		case err != nil:
			g.t.Fatalf("the guest has stopped or hangs during %s\n%s", what, &out)
		case !isEnd:
			out.WriteString(line)
		case code == "0\n":
			return strings.TrimSpace(out.String())
		default:
			g.t.Fatalf("%s\nexits with %s%s", what, code, &out)
		}
	}
}

// run returns the output of a script that must succeed.
func (g *guest) run(script string) string {
	g.t.Helper()
	start := time.Now()
	g.start(script)
	out := g.finish(script)
	title, _, _ := strings.Cut(strings.TrimSpace(script), "\n")
	g.t.Logf("%4.0f s  %.70s", time.Since(start).Seconds(), title)
	return out
}

// want runs a script whose output must contain each of the texts.
func (g *guest) want(script string, texts ...string) {
	g.t.Helper()
	out := g.run(script)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			g.t.Errorf("%s\ndoes not print %q:\n%s", script, text, out)
		}
	}
}

// wantExactly runs a script whose whole output must be the text.
func (g *guest) wantExactly(script, text string) {
	g.t.Helper()
	if out := g.run(script); out != text {
		g.t.Errorf("%s\nprints %q, want %q", script, out, text)
	}
}

// waitUntil repeats a command until it succeeds, for two minutes of the guest's time.
func (g *guest) waitUntil(command string) {
	g.t.Helper()
	g.run(fmt.Sprintf("until %s; do ((SECONDS < 120)); sleep 1; done", command))
}

// fetch copies files out of the guest.
func (g *guest) fetch(names ...string) files {
	g.t.Helper()
	all := files{}
	for _, name := range names {
		content, err := base64.StdEncoding.DecodeString(g.run("base64 " + name))
		testkit.Must(g.t, err)
		all[name] = content
	}
	return all
}
