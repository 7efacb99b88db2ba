//go:build unix

package storagetest

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

// InSubprocess reruns the test in a subprocess, and returns true only in that subprocess. A
// file size limit applies to the whole process, including the go command's test log.
func InSubprocess(t *testing.T) bool {
	t.Helper()
	const envVar = "STATUSWIRE_TEST_ALONE"
	if os.Getenv(envVar) != "" {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), envVar+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// FullDisk simulates a full disk by limiting the size of this process's files, until the
// returned function is called.
func FullDisk(t *testing.T, bytes uint64) (free func()) {
	t.Helper()
	signal.Ignore(syscall.SIGXFSZ) // the write then fails with EFBIG
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	full := before
	setLimit(&full.Cur, bytes)
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &full); err != nil {
		t.Fatal(err)
	}
	free = func() {
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(free)
	return free
}

// setLimit sets an Rlimit field, which is signed on some systems (FreeBSD).
func setLimit[N int64 | uint64](to *N, bytes uint64) { *to = N(bytes) }
