package subprocess

import (
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"time"
)

// group is the command and its descendants. The console sends them Ctrl-C itself.
type group struct {
	process    *os.Process
	interrupts chan os.Signal
}

func newGroup() *group {
	g := &group{interrupts: make(chan os.Signal, 1)}
	signal.Notify(g.interrupts, os.Interrupt)
	return g
}

func (g *group) start(path string, args []string, attr *os.ProcAttr) (err error) {
	g.process, err = os.StartProcess(path, args, attr)
	return err
}

// wait has no grace period, because Windows has no SIGTERM.
func (g *group) wait(stop <-chan struct{}, _ time.Duration) Exit {
	pid, exited := g.process.Pid, make(chan Exit, 1)
	go func() {
		state, err := g.process.Wait()
		exited <- Exit{Code: state.ExitCode(), Err: err}
	}()
	for stopped := false; ; {
		select {
		case exit := <-exited:
			exit.Stopped = stopped
			return exit
		case <-g.interrupts:
		case <-stop:
			stop, stopped = nil, true
			if exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(pid)).Run() != nil {
				_ = g.process.Kill() // fails if it has exited
			}
		}
	}
}

func (g *group) awaitOutput(finished <-chan struct{}) bool {
	select {
	case <-finished:
		return true
	case <-g.interrupts:
		return false
	}
}

func (g *group) close() { signal.Stop(g.interrupts) }
