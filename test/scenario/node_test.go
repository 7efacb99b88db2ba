//go:build scenario

package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// node is one server. It keeps its addresses and its data across restarts.
type node struct {
	name              string
	clientIP, routeIP string
	dir               string
	ready             atomic.Bool // the result of the balancer's last check

	// Only the test's goroutine uses these.
	process *os.Process
	exited  chan error
}

func (n *node) String() string        { return n.name }
func (n *node) httpAddress() string   { return n.clientIP + ":8080" }
func (n *node) adminAddress() string  { return n.clientIP + ":8081" }
func (n *node) natsAddress() string   { return n.clientIP + ":4222" }
func (n *node) namespaceFlag() string { return "--net=/run/netns/" + n.name }

// All clients have one address, and users change their pages faster than people do.
const commonSettings = `
phoenix { enabled: true }
limits { operations: 1000, subscription_changes: 10000, grant_changes: 10000, connections_per_address: 10000, upgrades_per_address: 10000 }
shutdown { drain: 15s, close_spread: 1s }
`

const edgeName = "edge"

func (w *world) startNodes() {
	w.shell("'%s' init --data '%s'", w.binary, w.dir)
	settings := commonSettings + w.plan.settings + "\n"
	if w.plan.accessInToken {
		settings += "directory { kind: token }\n"
	}
	if w.plan.smallRetention {
		// It must outlast a short fault and an election. A run fails if retention passes its last saved
		// status while a later one is in flight (ADR 0068), and a fault can stall its worker for that long.
		settings += "retention { max_bytes: 4MB }\n"
	} else {
		settings += floodedRetention
	}
	names := []string{"n1"}
	if w.plan.cluster {
		names = []string{"n1", "n2", "n3", edgeName}
	}
	w.createBridges()
	for i, name := range names {
		n := &node{name: name, clientIP: fmt.Sprint(clientNetwork, i+1), routeIP: fmt.Sprint(routeNetwork, i+1), dir: filepath.Join(w.dir, name)}
		w.nodes = append(w.nodes, n)
		w.createHost(n)
		testkit.Must(w.t, os.Mkdir(n.dir, 0o700))
		testkit.Must(w.t, os.WriteFile(filepath.Join(n.dir, "statuswire.conf"), []byte(settings), 0o600))
		if w.plan.cluster {
			testkit.Must(w.t, os.WriteFile(filepath.Join(n.dir, "nats.conf"), []byte(n.clusterSettings()), 0o600))
		}
		w.mountSmallDisk(n)
		w.start(n)
	}
}

func (n *node) clusterSettings() string {
	settings := fmt.Sprintf(`server_name: %s
cluster { name: status, listen: "%s:6222", routes: ["nats://%[3]s1:6222", "nats://%[3]s2:6222", "nats://%[3]s3:6222"] }
`, n.name, n.routeIP, routeNetwork)
	if n.name == edgeName {
		settings += "jetstream: disabled\n"
	}
	return settings
}

// start starts a node's process, and does not wait until it is ready.
func (w *world) start(n *node) {
	log := w.openLog(n.name)
	defer log.Close()
	cmd := exec.Command("nsenter", n.namespaceFlag(), w.binary, "serve", "--keys", filepath.Join(w.dir, "keys"),
		"--http", n.httpAddress(), "--admin-http", n.adminAddress(), "--nats-listen", n.natsAddress())
	cmd.Dir = n.dir
	cmd.Stdout = log
	cmd.Stderr = log
	testkit.Must(w.t, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	n.process = cmd.Process
	n.exited = exited
}

func (w *world) signal(n *node, signal syscall.Signal) {
	testkit.Must(w.t, n.process.Signal(signal))
}

func (w *world) killNodes() {
	for _, n := range w.nodes {
		if n.process != nil && n.process.Kill() == nil {
			<-n.exited
		}
	}
}

// awaitReady waits until every node is ready.
func (w *world) awaitReady() {
	deadline := time.Now().Add(testkit.WaitLimit)
	for _, n := range w.nodes {
		for !n.checkReady(w.ctx) {
			if len(n.exited) > 0 {
				w.t.Fatalf("%s has exited: %v", n, <-n.exited)
			}
			if time.Now().After(deadline) {
				w.t.Fatalf("%s is not ready after %v without a fault", n, testkit.WaitLimit)
			}
			w.sleep(200 * time.Millisecond)
		}
	}
}

func (n *node) checkReady(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	code, _, _ := request(ctx, http.MethodGet, "http://"+n.httpAddress()+"/readyz", "", nil)
	return code == http.StatusOK
}

func (w *world) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n })
}

// leaders returns the leader of each stream that has one.
func (w *world) leaders() map[string]*node {
	var overview struct {
		Streams []struct{ Name, Leader string }
	}
	testkit.Eventually(w.t, "the overview is read", func() bool {
		code, body, _ := request(w.ctx, http.MethodGet, "http://"+w.nodes[0].adminAddress()+"/v1/admin/overview", w.operatorToken, nil)
		return code == http.StatusOK && json.Unmarshal(body, &overview) == nil
	})
	leaders := map[string]*node{}
	for _, stream := range overview.Streams {
		if i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == stream.Leader }); i >= 0 {
			leaders[stream.Name] = w.nodes[i]
		}
	}
	return leaders
}

func (w *world) readKey(name string) string {
	text, err := os.ReadFile(filepath.Join(w.dir, "keys", name))
	testkit.Must(w.t, err)
	return strings.TrimSpace(string(text))
}

// oneRequestClient keeps no connection open.
var oneRequestClient = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// request sends body as JSON, unless it is nil.
func request(ctx context.Context, method, url, token string, body any) (code int, reply []byte, err error) {
	var payload []byte
	if body != nil {
		payload = encode(body)
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(payload))
	if err != nil {
		return 0, nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := oneRequestClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	reply, err = io.ReadAll(res.Body)
	return res.StatusCode, bytes.TrimSpace(reply), err
}

// object is a JSON object.
type object = map[string]any

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}
