package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// The client modes of Serve. See IdleOptions.Self and SiegeOptions.Self.
const (
	socketsMode = "crowd"
	hostileMode = "strangers"
)

// Serve runs a helper process of a benchmark: a baseline server or a group of clients. The
// program in Options.Self must call it with the arguments that follow "serve". It returns when
// the standard input is closed, or on an error.
func Serve(args []string) error {
	switch mode := strings.Join(args, " "); {
	case len(args) == 2 && args[0] == Floor:
		subjects, err := strconv.Atoi(args[1])
		if err != nil {
			return fmt.Errorf("subjects: %w", err)
		}
		return serveBaseline(subjects, os.Stdin, os.Stdout)
	case mode == RawNATS:
		return serveNATS("", nil, os.Stdin, os.Stdout)
	case len(args) >= 2 && args[0] == JetStream:
		return serveNATS(args[1], args[2:], os.Stdin, os.Stdout)
	case mode == socketsMode:
		return serveSockets(os.Stdin, os.Stdout)
	case mode == hostileMode:
		return serveHostile(os.Stdin, os.Stdout)
	}
	return fmt.Errorf("unknown mode %q", args)
}

// waitForEOF returns when the parent has closed the standard input or has exited.
func waitForEOF(stdin io.Reader) { _, _ = io.Copy(io.Discard, stdin) }

// startServerProcess starts a baseline server, which prints two addresses when it is ready: the
// one for the clients and the one for the publisher.
func (e *env) startServerProcess(self string, args ...string) (p *process, clients, publisher string, err error) {
	if p, err = e.start(self, append([]string{"serve"}, args...)...); err != nil {
		return nil, "", "", err
	}
	if clients, err = p.line(); err == nil {
		publisher, err = p.line()
	}
	return p, clients, publisher, err
}

// startClientProcess starts a group of clients and sends it spec as JSON.
func (e *env) startClientProcess(spec any, name string, args ...string) (*process, error) {
	p, err := e.start(name, args...)
	if err != nil {
		return nil, err
	}
	return p, json.NewEncoder(p.stdin).Encode(spec)
}

// finish stops a client process by closing its standard input, and returns its last line.
func (p *process) finish() (string, error) {
	defer p.stop()
	_ = p.stdin.Close()
	return p.line()
}

// The lines that serveSockets prints. Any other line is an error message.
const (
	socketsOpened = "opened"
	socketsClosed = "closed"
)

// serveSockets opens the sockets of the socketSpec on stdin and holds them until stdin is closed.
// It fails if the server closed one earlier. The sockets need their own process because one
// process may not have enough file descriptors for the clients of two servers.
func serveSockets(stdin io.Reader, stdout io.Writer) (err error) {
	defer func() {
		if err != nil {
			fmt.Fprintln(stdout, err)
		}
	}()
	var spec socketSpec
	if err := json.NewDecoder(stdin).Decode(&spec); err != nil {
		return fmt.Errorf("client process instructions: %w", err)
	}
	set, err := spec.open(context.Background(), time.Now())
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, socketsOpened)
	waitForEOF(stdin)
	err = set.failure.Err()
	set.close()
	if err == nil {
		fmt.Fprintln(stdout, socketsClosed)
	}
	return err
}

// serveHostile generates the load of the hostileSpec on stdin until stdin is closed. It then
// prints the counts of its attempts as one line of JSON.
func serveHostile(stdin io.Reader, stdout io.Writer) error {
	var spec hostileSpec
	if err := json.NewDecoder(stdin).Decode(&spec); err != nil {
		return fmt.Errorf("read hostile-load instructions: %w", err)
	}
	stop := spec.start(context.Background())
	waitForEOF(stdin)
	return json.NewEncoder(stdout).Encode(stop())
}
