//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// workerCommand is a step of a worker, which a driver performs with its library. Each command gets
// one reply, in order. After an error the driver leaves the run as an application would, replies
// with the error, and ignores further commands. The ops are:
//
//	start    start the run; the value is the attempt
//	resumed  the value is "true" if the start has resumed a run, and otherwise "false"
//	write    write Text to the part "answer", waiting only for space in the buffer
//	flush    wait until the text is stored
//	publish  publish Text in the category "progress"
//	ask      ask Text, with the options "yes" and "no"; the value is the answer
//	wait     work without writing until the library interrupts it
//	fail     raise the application's error "job_failed"
//	cleanup  reply at once, wait, and then fail
//	commit   pass the point of no return
//	release  leave the run open, and stop
//	end      finish the work
type workerCommand struct {
	Worker int    `json:"worker"`
	Op     string `json:"op"`
	Text   string `json:"text"`

	// Only for start.
	URL         string         `json:"url,omitempty"`
	Token       string         `json:"token,omitempty"`
	Run         string         `json:"run,omitempty"`
	Attempt     status.Attempt `json:"attempt,omitempty"`
	Resume      bool           `json:"resume,omitempty"`
	IfExists    bool           `json:"if_exists,omitempty"`
	Timeout     string         `json:"timeout,omitempty"`
	BufferBytes int            `json:"buffer,omitempty"`
}

type workerReply struct {
	Worker int
	Value  string
	// Error is the server's code, "cancelled", "job_failed", or "done" for a run that needs no work.
	Error string
}

// workerDriver creates a worker behind the proxy. send does not wait for the reply.
type workerDriver func(t *testing.T, proxy *requestProxy, replies chan<- workerReply) (send func(workerCommand))

// maxQueuedCommands is more than any scenario sends ahead of the replies.
const maxQueuedCommands = 1000

var workerLibraries = map[string]func(*testing.T) workerDriver{
	"go":      func(*testing.T) workerDriver { return driveGoWorker },
	"go-http": func(*testing.T) workerDriver { return driveGoHTTPWorker },
	"npm": func(t *testing.T) workerDriver {
		needClient(t)
		return startDriverProcess(t, exec.Command("node", "../workers/worker.mjs"))
	},
	"python":       func(t *testing.T) workerDriver { return startPythonDriver(t, "--sync") },
	"python-async": func(t *testing.T) workerDriver { return startPythonDriver(t, "--async") },
}

func startPythonDriver(t *testing.T, mode string) workerDriver {
	cmd := exec.Command(cmp.Or(os.Getenv("STATUSWIRE_PYTHON"), "/usr/bin/python3"), "-B", "../workers/worker.py", mode)
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../python/src")
	return startDriverProcess(t, cmd)
}

// startDriverProcess starts a driver that takes commands and gives replies as lines of JSON. One
// process runs all workers of a library, because starting it costs more than a scenario.
func startDriverProcess(t *testing.T, cmd *exec.Cmd) workerDriver {
	stdin, err := cmd.StdinPipe()
	testkit.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	var stderr logtest.Log
	cmd.Stderr = &stderr
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Logf("standard error of the driver:\n%s", &stderr)
		}
	})
	d := &driverProcess{commands: stdin}
	go d.routeReplies(json.NewDecoder(stdout))
	return d.newWorker
}

type driverProcess struct {
	commands io.Writer

	mu      sync.Mutex           // guards workers
	workers []chan<- workerReply // by number
}

func (d *driverProcess) newWorker(t *testing.T, proxy *requestProxy, replies chan<- workerReply) func(workerCommand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	number, url := len(d.workers), proxy.listenHTTP(t)
	d.workers = append(d.workers, replies)
	return func(c workerCommand) {
		c.Worker, c.URL = number, url
		testkit.Must(t, json.NewEncoder(d.commands).Encode(c))
	}
}

func (d *driverProcess) routeReplies(lines *json.Decoder) {
	for err := error(nil); err == nil; {
		var reply workerReply
		if err = lines.Decode(&reply); err != nil {
			reply.Error = "cannot read from the driver: " + err.Error()
		}
		d.mu.Lock()
		for number, replies := range d.workers {
			if err != nil || number == reply.Worker {
				replies <- reply
			}
		}
		d.mu.Unlock()
	}
}
