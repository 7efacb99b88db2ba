package subprocess

import (
	"errors"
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

// RunHelper does nothing, because no helpers are started on Windows.
func RunHelper() {}

func (g *group) connect(*output, bool) (r, w *os.File, err error) { return os.Pipe() }

func (g *group) environment() []string { return nil }

func (g *group) start(path string, args []string, attr *os.ProcAttr) (err error) {
	g.process, err = os.StartProcess(path, args, attr)
	return err
}

// wait has no grace period, because Windows has no SIGTERM.
func (g *group) wait(stop <-chan struct{}, _ time.Duration, _ func(error)) Exit {
	pid := g.process.Pid
	exited := make(chan Exit, 1)
	go func() {
		state, err := g.process.Wait()
		exited <- Exit{Code: state.ExitCode(), Err: err}
	}()
	var survivors error
	for stopped := false; ; {
		select {
		case exit := <-exited:
			exit.Stopped = stopped
			exit.Survivors = survivors
			return exit
		case <-g.interrupts:
		case <-stop:
			stop = nil
			stopped = true
			if err := exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(pid)).Run(); err == nil {
				continue
			}
			if err := g.process.Kill(); err == nil {
				survivors = errors.New("the command may go on: taskkill could not end its descendants")
			}
		}
	}
}

// stopRest finds nothing: the command's descendants are known only while it runs.
func (g *group) stopRest(time.Duration) error { return nil }

func (g *group) findsAll() bool { return false }

func (g *group) awaitOutput(finished <-chan struct{}) bool {
	select {
	case <-finished:
		return true
	case <-g.interrupts:
		return false
	}
}

// wasToldToEnd is false, because a stop on Windows is no signal.
func (g *group) wasToldToEnd() bool { return false }

func (g *group) close() { signal.Stop(g.interrupts) }
