// Package runexec implements `statuswire exec` and `statuswire ask`. It runs a command with package
// subprocess, and reports it as a run through package apiclient.
//
//	command ─▶ pipes ─▶ standard output and error
//	             └────▶ mask ─▶ buffer ─▶ window ─▶ reporter ─▶ server
//
// Only a cancel travels the other way. Every failure to report is a warning.
package runexec

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/subprocess"
	"github.com/statuswire/statuswire/status"
)

// Job is a command and the settings of its run.
type Job struct {
	Args []string
	// Env is added to the command's environment.
	Env []string
	// Secrets are hidden in the output, the title and the error. Exec adds its own.
	Secrets *redact.Secrets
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
	job.ID = cmp.Or(job.ID, randomID())
	job.Title = cmp.Or(job.Secrets.Text(job.Title), filepath.Base(job.Secrets.Text(job.Args[0])))
	r := newReporter(client, job)
	parent := Parent{Conversation: client.Conversation, run: job.ID}
	listener, err := parent.listen()
	parent.AddSecretTo(job.Secrets)
	var streams []*maskedStream
	newStream := func() io.WriteCloser {
		streams = append(streams, newMaskedStream(job.Secrets, r.output.newStream()))
		return streams[len(streams)-1]
	}
	process := subprocess.Start(subprocess.Command{
		Args: job.Args, Env: append(parent.environment(), job.Env...), Copy: newStream, Grace: job.Grace,
	})
	defer process.Close()
	flush := func() {
		process.Flush()
		for _, s := range streams {
			s.release()
		}
	}
	if err != nil {
		job.Warn(fmt.Errorf("the command cannot ask questions: %w", err))
	} else {
		server := &http.Server{Handler: parent.handler(r, flush), ReadTimeout: 10 * time.Second}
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
