package main

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/status"
)

type backupCommand struct {
	adminFlags
	File string `arg:"" help:"File to write, or - for standard output. It contains private data: statuses, audit records and members."`
}

// Run takes a backup.
func (c *backupCommand) Run(ctx context.Context, std streams) error {
	if c.File == "" {
		return &usageError{"the file name is empty"}
	}
	ctx, stop := signalContext(ctx)
	defer stop()
	toStdout := c.File == "-" || isSameFile(c.File, std.out)
	if toStdout && isTerminalFile(std.out) {
		return &usageError{"a backup is binary: redirect standard output, or name a file"}
	}
	return c.withCaller(func(caller *caller) error {
		take := func(w io.Writer) error {
			line := newProgress(std.err)
			defer line.clear()
			return caller.backups().Take(ctx, w, line.backingUp)
		}
		if toStdout {
			m, err := backup.SaveStream(ctx, std.out, take, c.Data)
			if err != nil {
				return err
			}
			return c.printManifest(std.err, "wrote standard output", m)
		}
		m, err := backup.Save(ctx, c.File, take, c.Data)
		if err != nil {
			return err
		}
		return c.printManifest(std.out, "wrote "+c.File, m)
	})
}

// isSameFile reports whether path, such as /dev/stdout, is the file behind stream.
func isSameFile(path string, stream io.Writer) bool {
	named, err := os.Stat(path)
	return err == nil && isFile(named, stream)
}

// isFile reports whether stream writes to the file that info describes.
func isFile(info os.FileInfo, stream io.Writer) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	open, err := file.Stat()
	return err == nil && os.SameFile(info, open)
}

// isTerminalFile reports whether a standard stream is a terminal.
func isTerminalFile(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

type restoreCommand struct {
	adminFlags
	File         string `arg:"" help:"A file written by statuswire backup, or - for standard input."`
	Replace      bool   `help:"Replace the existing statuses and conversations."`
	KeepRunsOpen bool   `help:"Keep open runs open instead of ending them as failed. Only for a planned move, with the workers stopped before the backup."`

	BringBack []string `sep:"none" placeholder:"ITEM" help:"Undo a removal since the backup: conversation:ID, member:ID:USER, category:ID:NAME or run:ID:RUN. Can be repeated."`
	AllowOld  bool     `help:"Restore a backup that is older than retention.removals, although forgotten removals are undone."`
}

// Run restores a backup.
func (c *restoreCommand) Run(ctx context.Context, std streams) error {
	opts := backup.RestoreOptions{Replace: c.Replace, KeepRunsOpen: c.KeepRunsOpen, BringBack: c.BringBack, AllowOld: c.AllowOld}
	if refusal, ok := errors.AsType[*status.Error](opts.Validate()); ok {
		return &usageError{refusal.Description}
	}
	// Load before installing the signal handler, so that a signal can interrupt a read from an
	// idle pipe.
	saved, name, err := c.load(ctx, std.in)
	if err != nil {
		return err
	}
	defer saved.Close()
	ctx, stop := signalContext(ctx)
	defer stop()
	return c.withCaller(func(caller *caller) error {
		line := newProgress(std.err)
		result, err := caller.backups().Restore(ctx, saved, saved.Bytes, opts, line.restoring(saved.Bytes))
		line.clear()
		if err != nil {
			return err
		}
		return c.printRestored(std.out, name, saved.Manifest, result)
	})
}

func (c *restoreCommand) printRestored(w io.Writer, name string, m backup.Manifest, result backup.Result) error {
	removals := "the server has an earlier release: what was removed since the backup has returned"
	if result.StillRemoved != nil {
		removals = "removed since the backup, and not restored: " + result.StillRemoved.String()
	}
	reply := struct {
		backup.Manifest
		backup.Result
	}{m, result}
	return c.printResult(w, reply, "restored %s, taken %s\n%s\n", name, m, removals)
}

// load opens and verifies the backup. It also returns a name for use in messages.
func (c *restoreCommand) load(ctx context.Context, stdin io.Reader) (saved *backup.LocalFile, name string, err error) {
	if c.File != "-" {
		saved, err = backup.Load(ctx, c.File, c.Data)
		return saved, c.File, err
	}
	if isTerminalFile(stdin) {
		return nil, "", &usageError{"standard input is a terminal: pipe a backup into it, or name a file"}
	}
	name = "standard input"
	saved, err = backup.LoadStream(ctx, name, stdin, c.Data)
	return saved, name, err
}

// printManifest prints a summary of the backup.
func (a adminFlags) printManifest(w io.Writer, action string, m backup.Manifest) error {
	return a.printResult(w, m, "%s, taken %s\n", action, m)
}
