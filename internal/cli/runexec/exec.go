// Package runexec implements `statuswire exec` and the commands inside it. It runs a command with
// package subprocess, and reports it as a run through package apiclient.
//
//	command ─▶ pipes ─▶ standard output and error
//	             └────▶ mask ─▶ buffer ─▶ window ─▶ reporter ─▶ server
//
// Only a cancel or a deletion travels the other way. Once the command has started, every failure to report is a
// warning.
package runexec

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cli/subprocess"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// Job is a command and the settings of its run.
type Job struct {
	Args []string
	// Env is added to the command's environment.
	Env []string
	// Secrets are hidden in the output, the title, the metadata and the error. Exec adds its own.
	Secrets *redact.Secrets
	// Start is the request that starts the run. Exec adds the attempt and Timeout. Its Run defaults
	// to a random id, and its Title to those words of the command that cannot be secrets.
	// A parent or a condition implies Claim.
	Start    status.RunRequest
	Category status.Category // of the output
	// Claim starts the command only once the server has confirmed that the run needs work.
	Claim bool
	// NoTerminal gives the command a pipe also for output that goes to a terminal.
	NoTerminal bool
	// Colors keeps the colour codes of output that goes to a terminal.
	Colors bool
	// Timeout ends the run if this process disappears.
	Timeout time.Duration
	// Grace is the time between SIGTERM and SIGKILL after a cancel.
	Grace time.Duration
	// FlushTimeout is how long to wait, after the command's exit, for a server that makes no progress.
	FlushTimeout time.Duration
	// The functions must be safe for concurrent use.
	Warn         func(error)
	ShowQuestion func(string)
	// ShowRun, if set, gets the run's id before the command starts.
	ShowRun func(id string)
	// NameHidden gets each variable whose secret was hidden, maybe more than once.
	NameHidden func(variable string)
}

// Exec runs the command with this process's standard streams.
func Exec(ctx context.Context, client apiclient.Client, job Job) subprocess.Exit {
	if err := AwaitEnclosingRun(ctx, client.Conversation, job.Start.Parent); err != nil {
		return subprocess.Exit{Code: 1, Err: fmt.Errorf("the command is not started: %w", err)}
	}
	job.Claim = job.Claim || job.Start.Parent != "" || job.Start.IfExists || job.Start.Exclusive != ""
	parent := Parent{Conversation: client.Conversation}
	listener, err := parent.listen()
	if err != nil {
		job.Warn(fmt.Errorf("the command cannot ask questions: %w", err))
	} else {
		defer listener.Close()
	}
	parent.AddSecretTo(job.Secrets)
	var hidden sync.Map // named at the end, because a warning would land inside the command's output
	job.Secrets.OnHidden = func(variable string) { hidden.Store(variable, nil) }
	r := newReporter(client, job)
	parent.run = r.job.Start.Run

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reported := make(chan error, 1)
	go func() {
		err := r.report(ctx)
		r.setState(func(s *state) { s.err = cmp.Or[error](err, status.ErrRunEnded) })
		reported <- err
	}()
	if job.Claim || !r.isNew {
		run, exit := r.admit()
		if exit != nil {
			if exit.Stopped {
				r.commandExited(subprocess.Exit{Code: exit.Code, Stopped: true}, nil)
				r.awaitReport(ctx, reported)
			}
			return *exit
		}
		if run.State.Ended() {
			parent.run = r.spareID
		}
	}
	if job.ShowRun != nil {
		job.ShowRun(parent.run)
	}
	close(r.admitted)
	process, flush := r.startCommand(parent)
	defer process.Close()
	if listener != nil {
		server := &http.Server{Handler: nestedHandler{parent.secret, r, flush}, ReadTimeout: 10 * time.Second}
		defer server.Close()
		go server.Serve(listener)
	}
	var reporting sync.WaitGroup
	reporting.Go(func() { r.awaitReport(ctx, reported) })
	exit := process.Wait(r.cancelled)
	if exit.Survivors != nil {
		job.Warn(exit.Survivors)
	}
	r.commandExited(exit, process)
	reporting.Wait()
	if r.isStoppedByDeletion() && !exit.Stopped && exit.Code != 0 { // a nested command has noticed it first
		if err := process.StopRest(); err != nil {
			job.Warn(err)
		}
	}
	for variable := range hidden.Range {
		job.NameHidden(variable.(string))
	}
	return exit
}

// startCommand also returns a function that moves the output so far to the reporter.
func (r *reporter) startCommand(parent Parent) (process *subprocess.Process, flush func()) {
	var streams []*maskedStream
	newStream := func(columns func() int) io.WriteCloser {
		masked := newMaskedStream(r.job.Secrets, r.output.newStream())
		streams = append(streams, masked)
		if columns != nil {
			return &screenStream{WriteCloser: &widthStream{to: masked, measure: columns}, keepsColors: r.job.Colors}
		}
		return masked
	}
	process = subprocess.Start(subprocess.Command{
		Args: r.job.Args, Env: append(parent.environment(r.client.Began), r.job.Env...), Copy: newStream, NoTerminal: r.job.NoTerminal,
		Grace: r.job.Grace, Warn: r.job.Warn,
		OnUnstoppable: func(err error) {
			r.output.write(fmt.Appendf(nil, "\n[%s]\n", r.job.Secrets.Text(err.Error())))
			r.job.Warn(err)
		},
	})
	return process, func() {
		process.Flush()
		for _, s := range streams {
			s.release()
		}
	}
}

// awaitReport returns when the run has been reported, or can no longer affect the command.
func (r *reporter) awaitReport(ctx context.Context, reported <-chan error) {
	if err := <-reported; err != nil {
		r.job.Warn(fmt.Errorf("the command's result is not reported: %w", err))
		if r.currentState().attempt != 0 || !r.isNew {
			r.watchUnreported(ctx)
		}
	}
}

// RandomID has 60 random bits, and is short enough to label lines of output.
func RandomID() string { return strings.ToLower(rand.Text()[:12]) }
