package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The first nodes store data. The rest are edge nodes, which only serve clients and can be
// added or removed freely.
const dataNodes, edgeNodes = 3, 2

// Offsets of a node's NATS port and route port from its HTTP port.
const natsPortOffset, routePortOffset = 10, 20

// node is one Statuswire process. In production it would have its own machine.
type node struct {
	number int
	port   int // HTTP port
	name   string
	url    string
	dir    string // holds the data, nats.conf and log
	binary string

	cmd    *exec.Cmd     // nil until started
	exited chan struct{} // closed when the process exits
}

func nameOf(i int) string { return fmt.Sprintf("n%d", i+1) }

func newNode(i, port int, binary, dir string) *node {
	return &node{number: i + 1, port: port + i, name: nameOf(i), url: fmt.Sprintf("http://127.0.0.1:%d", port+i), dir: dir, binary: binary}
}

func (n *node) isDataNode() bool { return n.number <= dataNodes }

func (n *node) role() string {
	if n.isDataNode() {
		return "data node"
	}
	return "edge node"
}

// configure writes the node's nats.conf, which adds the cluster to the built-in settings. On
// separate machines, all nodes could share one file that uses $HOSTNAME.
func (n *node) configure() error {
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return err
	}
	var routes []string
	for i := range dataNodes {
		routes = append(routes, fmt.Sprintf(`"nats://127.0.0.1:%d"`, n.port-n.number+1+i+routePortOffset))
	}
	text := fmt.Sprintf(`server_name: %s
cluster {
  name: status
  listen: "127.0.0.1:%d"
  routes: [%s]
}
`, n.name, n.port+routePortOffset, strings.Join(routes, ", "))
	if !n.isDataNode() {
		text += "jetstream: disabled\n"
	}
	return os.WriteFile(filepath.Join(n.dir, "nats.conf"), []byte(text), 0o600)
}

// start starts the process, which writes to the node's log.
func (n *node) start() error {
	out, err := os.OpenFile(filepath.Join(n.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close() // the child process has its own descriptor
	cmd := exec.Command(n.binary, "serve", "--demo", "--data", n.dir, "--nats", filepath.Join(n.dir, "nats.conf"),
		"--admin-http", "127.0.0.1:0", // the default port collides with the first node's HTTP port
		"--http", strings.TrimPrefix(n.url, "http://"), "--nats-listen", fmt.Sprintf("127.0.0.1:%d", n.port+natsPortOffset))
	cmd.Stdout = out
	cmd.Stderr = out
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	n.cmd = cmd
	n.exited = exited
	go func() { // exits with the process
		_ = cmd.Wait()
		close(exited)
	}()
	return nil
}

// toggle kills a running node to simulate a crash, or restarts a stopped one and waits until it
// is ready.
func (n *node) toggle(ctx context.Context) {
	if n.isRunning() {
		_ = n.cmd.Process.Kill()
		<-n.exited
		logf("%s was killed; its clients reconnect to another node or wait for it", n.name)
		return
	}
	start := time.Now()
	err := n.start()
	if err == nil {
		err = n.waitForOK(ctx, "/readyz")
	}
	if err != nil {
		logf("%s: %v", n.name, err)
		return
	}
	logf("%s restarted, ready after %v", n.name, time.Since(start).Round(100*time.Millisecond))
}

func (n *node) isRunning() bool {
	select {
	case <-n.exited:
		return false
	default:
		return n.cmd != nil
	}
}

// waitForOK polls path until the node responds with 200.
func (n *node) waitForOK(ctx context.Context, path string) error {
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url+path, nil)
		if err != nil {
			return err
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return nil
			}
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-n.exited:
			return fmt.Errorf("%s exited; see %s", n.name, filepath.Join(n.dir, "log"))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// stop interrupts the process and waits for it to exit.
func (n *node) stop() {
	if n.cmd == nil {
		return
	}
	_ = n.cmd.Process.Signal(os.Interrupt) // fails if it has already exited
	<-n.exited
}

// copyKeys copies DIR/keys from one node to another, as an operator would. Cluster nodes
// authenticate each other with these keys.
func copyKeys(from, to *node) error {
	source := filepath.Join(from.dir, "keys")
	target := filepath.Join(to.dir, "keys")
	files, err := os.ReadDir(source)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(target, 0o700); err != nil {
		return err
	}
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(source, f.Name()))
		if err == nil {
			err = os.WriteFile(filepath.Join(target, f.Name()), text, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
