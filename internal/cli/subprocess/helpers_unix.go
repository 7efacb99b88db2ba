//go:build unix

package subprocess

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
)

// helperArg is the first argument of this program when it runs as a helper.
const helperArg = "__subprocess"

// RunHelper must be the first call in main. If this package has started the program as a helper,
// it does that work and exits.
func RunHelper() {
	if len(os.Args) < 3 || os.Args[1] != helperArg {
		return
	}
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[1] == "relay":
		<-startPipe(os.Stdin, output{file: os.Stdout}, nopCloser{io.Discard}).done
	case len(args) == 3 && args[1] == "sentinel":
		group, _ := strconv.Atoi(args[2])
		runSentinel(group)
	case len(args) == 5 && args[1] == "kill":
		t := &tree{mark: args[4], members: map[identity]bool{}}
		t.group, _ = strconv.Atoi(args[2])
		t.session, _ = strconv.Atoi(args[3])
		if t.group > 1 {
			t.freeze()
			_, _ = t.kill(func() {}) // nobody is left to report to
		}
	default:
		os.Exit(2)
	}
	os.Exit(0)
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

// keepDescriptorsFromHelpers must be called once the command has inherited this process's
// descriptors. A helper that inherited them too would hold their locks and pipes.
func keepDescriptorsFromHelpers() {
	const alwaysChecked = 256 // FreeBSD lists only the standard streams
	for fd := 3; fd < alwaysChecked; fd++ {
		syscall.CloseOnExec(fd)
	}
	entries, _ := os.ReadDir("/dev/fd")
	for _, entry := range entries {
		if fd, _ := strconv.Atoi(entry.Name()); fd >= alwaysChecked {
			syscall.CloseOnExec(fd)
		}
	}
}

func (t *tree) startHelper(helper *exec.Cmd) bool {
	helper.Dir = "/"
	if helper.Start() != nil {
		return false
	}
	t.helpers.Store(helper.Process.Pid, nil)
	return true
}

// program returns this program as a helper. On Linux, that works even if the command has replaced
// its file.
func program(args ...string) *exec.Cmd {
	path := "/proc/self/exe"
	if _, err := os.Stat(path); err != nil {
		path, _ = os.Executable() // otherwise the start fails
	}
	return &exec.Cmd{Path: path, Args: append([]string{os.Args[0], helperArg}, args...)}
}

// startRelay leaves a pipe to a process that outlives this one. A background process still holds
// the pipe, and would get SIGPIPE otherwise. Unlike cat, the relay survives write errors.
func (t *tree) startRelay(from, to *os.File) {
	relay := program("relay")
	relay.Stdin = from
	relay.Stdout = to
	relay.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if t.startHelper(relay) {
		_ = relay.Process.Release() // cannot fail after a start
	}
}

// startGuard kills the command if this process dies before it calls dismiss. SIGKILL cannot be
// forwarded, so the command would survive a CI runner or an outer wrapper that kills our group.
// Daemons, which have left both their parent and the session, survive. Without a shell there is
// no guard.
func (t *tree) startGuard() (dismiss func()) {
	const script = `trap "" TERM; read -r line; "$0" ` + helperArg + ` kill "$@"; kill -s KILL -- "-$1"`
	path, _ := os.Executable() // without it, only the group is killed
	sh := exec.Command("/bin/sh", "-c", script, path, strconv.Itoa(t.group), strconv.Itoa(t.session), t.mark)
	sh.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return t.startCompanion(sh)
}

// startSentinel adds a process to the command's group, and returns its id. The terminal suspends
// the whole group when a member uses it from the background. But only children report that, and
// the command itself may ignore the signal, as timeout does.
func (t *tree) startSentinel() (pid int, dismiss func()) {
	sentinel := program("sentinel", strconv.Itoa(t.group))
	// It joins the group by itself: if it were suspended before its exec, Start would never return.
	sentinel.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dismiss = t.startCompanion(sentinel)
	if sentinel.Process != nil {
		pid = sentinel.Process.Pid
	}
	return pid, dismiss
}

func runSentinel(group int) {
	signal.Ignore(slices.Concat(endingSignals, otherSignals, []os.Signal{syscall.SIGTSTP})...)
	if syscall.Setpgid(0, group) != nil {
		return // the command has ended
	}
	// A member may have been suspended already. If the command is too, it has reported that itself.
	all, _ := listProcesses()
	all = slices.DeleteFunc(all, func(p process) bool { return p.group != group || !p.suspended })
	if len(all) > 0 && !slices.ContainsFunc(all, func(p process) bool { return p.pid == group }) {
		kill(os.Getpid(), syscall.SIGTTIN)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// startCompanion starts a helper whose input ends when this process does.
func (t *tree) startCompanion(helper *exec.Cmd) (dismiss func()) {
	alive, err := helper.StdinPipe()
	if err != nil || !t.startHelper(helper) {
		return func() {}
	}
	return func() {
		if _, running := t.helpers.LoadAndDelete(helper.Process.Pid); running {
			_ = helper.Process.Kill() // it is an unreaped child, so this cannot fail
			_ = helper.Wait()
		}
		alive.Close()
	}
}
