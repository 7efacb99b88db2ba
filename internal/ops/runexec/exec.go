// Package runexec implements `statuswire exec` and `statuswire ask`. It runs a command with package
// subprocess, and reports it as a run through package apiclient.
//
//	command ─▶ pipes ─▶ standard output and error
//	             └────▶ buffer ─▶ window ─▶ reporter ─▶ server
//
// Only a cancel travels the other way. Every failure to report is a warning.
package runexec

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/platform/subprocess"
	"github.com/statuswire/statuswire/status"
)

// Job is a command and the settings of its run.
type Job struct {
	Args []string
	// Env is added to the command's environment.
	Env []string
	// ID defaults to a random one.
	ID string
	// Title defaults to the program's name. Its arguments may contain secrets.
	Title       string
	Category    status.Category // of the output
	Controllers []status.UserID
	// Timeout ends the run if this process disappears.
	Timeout time.Duration
	// Grace is the time between SIGTERM and SIGKILL after a cancel.
	Grace time.Duration
	// FlushTimeout is how long to wait, after the command's exit, for a server that makes no progress.
	FlushTimeout time.Duration
	// Warn must be safe for concurrent use.
	Warn func(error)
}

// Exec runs the command with this process's standard streams.
func Exec(ctx context.Context, client *apiclient.Client, job Job) subprocess.Exit {
	job.ID, job.Title = cmp.Or(job.ID, randomID()), cmp.Or(job.Title, filepath.Base(job.Args[0]))
	r := newReporter(client, job)
	parent := Parent{Conversation: client.Conversation, run: job.ID}
	listener, err := parent.listen()
	process := subprocess.Start(subprocess.Command{
		Args: job.Args, Env: append(parent.environment(), job.Env...), Copy: r.output.newStream, Grace: job.Grace,
	})
	defer process.Close()
	if err != nil {
		job.Warn(fmt.Errorf("the command cannot ask questions: %w", err))
	} else {
		server := &http.Server{Handler: parent.handler(r, process.Flush), ReadTimeout: 10 * time.Second}
		defer server.Close()
		go server.Serve(listener)
	}
	var reporting sync.WaitGroup
	reporting.Go(func() {
		err := r.report(ctx)
		r.setState(func(s *state) { s.err = cmp.Or[error](err, status.ErrRunEnded) })
		if err != nil {
			job.Warn(fmt.Errorf("the command's result is not reported: %w", err))
		}
	})
	exit := process.Wait(r.cancelled)
	r.commandExited(exit)
	reporting.Wait()
	return exit
}

// randomID has 60 random bits, and is short enough to label lines of output.
func randomID() string { return strings.ToLower(rand.Text()[:12]) }
