// Command cluster runs three data nodes and two edge nodes on this machine. Press a
// node's number to kill or restart it. It imports no Statuswire package: it only
// writes configuration files and starts processes, as an operator would.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"
)

func main() {
	binary := flag.String("statuswire", "bin/statuswire", "path of the Statuswire binary")
	dir := flag.String("data", "data/cluster", "parent of the nodes' data directories")
	port := flag.Int("port", 8081, "HTTP port of the first node; the others use the following ports")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *binary, *dir, *port)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, binary, dir string, port int) error {
	var nodes []*node
	for i := range dataNodes + edgeNodes {
		nodes = append(nodes, newNode(i, port, binary, filepath.Join(dir, nameOf(i))))
	}
	for _, n := range nodes {
		if err := n.configure(); err != nil {
			return err
		}
	}
	defer func() {
		var stopping sync.WaitGroup
		for _, n := range nodes {
			stopping.Go(n.stop)
		}
		stopping.Wait()
	}()
	// The first node creates the keys. The others need a copy before they start.
	if err := nodes[0].start(); err != nil {
		return err
	}
	if err := nodes[0].waitForOK(ctx, "/healthz"); err != nil {
		return err
	}
	for _, n := range nodes[1:] {
		if err := copyKeys(nodes[0], n); err != nil {
			return err
		}
		if err := n.start(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.waitForOK(ctx, "/readyz"); err != nil {
			return err
		}
		fmt.Printf("  %d  %s  %s  %s\n", n.number, n.name, n.url, n.role())
	}
	fmt.Print("\nOpen the pages side by side. Press a node's number to kill or restart it, or q to quit.\n\n")
	return handleKeys(ctx, nodes)
}

// handleKeys handles key presses until q, the end of input, or ctx is done.
func handleKeys(ctx context.Context, nodes []*node) error {
	keys := make(chan byte)
	restore, err := readKeys(keys)
	if err != nil {
		return err
	}
	defer restore()
	for {
		select {
		case key, more := <-keys:
			if !more || key == 'q' || key == 3 { // a raw terminal delivers Ctrl-C as a byte
				return nil
			}
			if i := int(key) - '1'; i >= 0 && i < len(nodes) {
				nodes[i].toggle(ctx)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// readKeys sends each key as it is pressed. Input that is not a terminal is also read byte by
// byte.
func readKeys(keys chan<- byte) (restore func(), err error) {
	restore = func() {}
	if in := int(os.Stdin.Fd()); term.IsTerminal(in) {
		oldState, err := term.MakeRaw(in)
		if err != nil {
			return nil, err
		}
		restore = func() { _ = term.Restore(in, oldState) }
	}
	go func() { // exits with the process or at the end of input
		for b := make([]byte, 1); ; {
			if _, err := os.Stdin.Read(b); err != nil {
				close(keys)
				return
			}
			keys <- b[0]
		}
	}()
	return restore, nil
}

// logf prints a line. A raw terminal needs the carriage return.
func logf(format string, args ...any) {
	fmt.Printf("%s  %s\r\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
