//go:build compat

package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const rollingSubject = "status.c1.engine"

func TestRollingUpgradeLosesNothing(t *testing.T) {
	t.Parallel()
	nodes, flags := startCluster(t, latest)
	nodes[0].cli(t, "conversation", "create", "c1", "--owner", "alice")
	token := nodes[0].token(t, "alice")
	var subscribers []*subscriber
	for i := range nodes {
		subscribers = append(subscribers, newSubscriber(t, slices.Concat(nodes[i:], nodes[:i]), token))
	}
	p := startPublisher(t, nodes)

	current := currentBinary(t)
	for step, bin := range []string{current, current, current, latest.Binary(t)} { // the last step is a rollback
		i := step % len(nodes)
		p.awaitProgress(t)
		nodes[i].stop(t)
		p.awaitProgress(t)
		nodes[i].start(t, bin, flags[i]...)
		checkNodesCooperate(t, nodes, fmt.Sprint("step", step))
	}
	p.awaitProgress(t)
	acked := p.stop()
	for i, n := range nodes {
		if n.log.Count(`differ="version, `) > 0 {
			t.Errorf("node %d reports that the same settings differ", i)
		}
	}

	stored := storedMessages(t, nodes[1].operator(t), "STATUS")
	if len(stored) != len(acked) {
		t.Fatalf("%d statuses were acknowledged, %d are stored", len(acked), len(stored))
	}
	for i, m := range stored {
		if m.Sequence != acked[i] || textOf(m.Data) != strconv.Itoa(i) {
			t.Errorf("status %d was acknowledged with the sequence %d; stored is %d: %s", i, acked[i], m.Sequence, m.Data)
		}
	}
	for i, s := range subscribers {
		testkit.Eventually(t, fmt.Sprintf("subscriber %d to receive all statuses", i), func() bool { return s.count() == len(acked) })
		if s.nc.Stats().Reconnects == 0 {
			t.Errorf("subscriber %d never had to reconnect", i)
		}
	}
	t.Logf("%d statuses were acknowledged, stored and delivered", len(acked))
}

// A cluster of data format 1 cannot be upgraded in place. This follows the steps in
// docs/how-to/upgrade.md, up to the backup.
func TestFormat1ClusterMigratesThroughBackup(t *testing.T) {
	t.Parallel()
	nodes, flags := startCluster(t, releases[0])
	nodes[0].cli(t, "conversation", "create", "c1", "--owner", "alice")
	token := nodes[0].token(t, "alice")
	p := startPublisher(t, nodes)
	testkit.Eventually(t, "an acknowledged status", func() bool { return p.count() > 0 })
	acked := p.stop()
	for _, n := range nodes { // in 0.1, any of them may answer a join
		awaitConversation(t, n, token)
	}
	epoch := epochOf(t, nodes[0], token)
	for _, n := range nodes {
		n.terminate(t) // exits with 1 if the node that held the audit stream has already stopped
	}

	own := strings.TrimPrefix(readFile(t, flags[0][1]), releases[0].file(t, "nats.conf"))
	nodes[0].launch(t, currentBinary(t), "--nats", tempFile(t, "nats.conf", own))
	testkit.Eventually(t, "the start in place to be refused", func() bool { return nodes[0].log.Count("a cluster cannot be migrated in place") > 0 })

	single := newNode(t)
	single.copyKeys(t, nodes[0])
	streams := filepath.Join("streams", "jetstream", "STATUS", "streams")
	testkit.Must(t, os.MkdirAll(filepath.Join(single.dir, streams), 0o700))
	for _, n := range nodes {
		if _, err := os.Stat(filepath.Join(n.dir, streams)); err == nil { // a node may hold none
			testkit.Must(t, os.CopyFS(filepath.Join(single.dir, streams), os.DirFS(filepath.Join(n.dir, streams))))
		}
	}
	single.start(t, currentBinary(t)).cli(t, "backup", filepath.Join(t.TempDir(), "backup"))
	if stored := storedMessages(t, single.operator(t), "STATUS"); len(stored) != len(acked) {
		t.Errorf("%d statuses were acknowledged, %d are stored", len(acked), len(stored))
	}
	wantValidPosition(t, single, token, epoch, uint64(len(acked)))
}

// awaitConversation waits until the node lets the user join c1. Any node may have handled its
// creation, and the other nodes of 0.1 reject it until their directory watch catches up.
func awaitConversation(t *testing.T, n *node, token string) {
	t.Helper()
	testkit.Eventually(t, "the node to know the conversation", func() bool {
		ctx, rejected := context.WithTimeout(t.Context(), testkit.WaitLimit)
		defer rejected()
		nc, err := n.dial(token, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { rejected() }))
		testkit.Must(t, err)
		defer nc.Close()
		m, err := nc.RequestWithContext(ctx, "edge.c1.join", nil)
		joined := err == nil && m.Header.Get("Nats-Service-Error") == ""
		if !joined {
			time.Sleep(500 * time.Millisecond) // stay below the connection limits
		}
		return joined
	})
}

// startCluster starts three nodes of a release, each with a copy of its nats.conf. It returns
// them with the flags of each.
func startCluster(t *testing.T, r *release) (nodes []*node, flags [][]string) {
	routes := []string{addresstest.Free(t), addresstest.Free(t), addresstest.Free(t)}
	for i, route := range routes {
		n := newNode(t)
		if i == 0 {
			_, err := keys.Load(n.dir)
			testkit.Must(t, err)
		} else {
			n.copyKeys(t, nodes[0])
		}
		conf := fmt.Sprintf("%s\nserver_name: n%d\ncluster { name: status, listen: %q, routes: [\"nats://%s\"] }\n",
			r.file(t, "nats.conf"), i+1, route, strings.Join(routes, `", "nats://`))
		nodes, flags = append(nodes, n), append(flags, []string{"--nats", tempFile(t, "nats.conf", conf)})
		n.launch(t, r.Binary(t), flags[i]...)
	}
	for _, n := range nodes {
		n.awaitReady(t)
	}
	return nodes, flags
}

// checkNodesCooperate checks that each node reads the records and the presence of every
// other one, whichever version it runs.
func checkNodesCooperate(t *testing.T, nodes []*node, id string) {
	t.Helper()
	nodes[0].cli(t, "conversation", "create", id, "--owner", "owner")
	var users []string
	var conns []*nats.Conn
	for i, n := range nodes {
		user := fmt.Sprintf("%s-user%d", id, i)
		n.cli(t, "conversation", "add", id, "--member", user)
		nc, _ := n.subscribe(t, n.token(t, user), "status."+id+".engine")
		defer nc.Close()
		users, conns = append(users, user), append(conns, nc)
	}
	for i, nc := range conns {
		testkit.Eventually(t, fmt.Sprintf("node %d to see the users of all nodes", i+1), func() bool {
			m, err := nc.Request("edge."+id+".presence", nil, testkit.WaitLimit)
			testkit.Must(t, err)
			missing := slices.ContainsFunc(users, func(user string) bool { return !strings.Contains(string(m.Data), user) })
			if missing {
				time.Sleep(200 * time.Millisecond) // stay below the request limits
			}
			return !missing
		})
	}
}

// publisher publishes the numbers from 0 and retries each until it is acknowledged.
type publisher struct {
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu    sync.Mutex // guards acked
	acked []uint64   // the sequence of each number
}

func startPublisher(t *testing.T, nodes []*node) *publisher {
	var servers []string
	for _, n := range nodes {
		servers = append(servers, n.natsAddr)
	}
	js := connectTo(t, strings.Join(servers, ","), nodes[0].dir, "service", reconnectForever)
	ctx, cancel := context.WithCancel(t.Context())
	p := &publisher{cancel: cancel}
	p.done.Go(func() {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		for i, pending := 0, false; pending || ctx.Err() == nil; <-pace.C {
			attempt, cancel := context.WithTimeout(t.Context(), time.Second)
			own := []string{"", `,"run":"own","append":"data"`}[i%2] // refers to a run that was never started
			ack, err := js.Publish(attempt, rollingSubject, fmt.Appendf(nil, `{"text":"%d"%s}`, i, own), jetstream.WithMsgID(strconv.Itoa(i)))
			cancel()
			if errors.Is(err, context.Canceled) { // the test has ended
				return
			}
			if pending = err != nil; !pending {
				p.mu.Lock()
				p.acked = append(p.acked, ack.Sequence)
				p.mu.Unlock()
				i++
			}
		}
	})
	return p
}

func (p *publisher) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.acked)
}

func (p *publisher) awaitProgress(t *testing.T) {
	t.Helper()
	target := p.count() + 30
	testkit.Eventually(t, "statuses to be acknowledged", func() bool { return p.count() >= target })
}

// stop waits for the status in flight and returns all acknowledged sequences.
func (p *publisher) stop() []uint64 {
	p.cancel()
	p.done.Wait()
	return p.acked
}

// subscriber is an unmodified NATS client over WebSocket. It starts on the first of its
// nodes and resumes on the next.
type subscriber struct {
	nc *nats.Conn

	mu    sync.Mutex // guards texts
	texts map[string]bool
}

func newSubscriber(t *testing.T, nodes []*node, token string) *subscriber {
	var servers []string
	for _, n := range nodes {
		servers = append(servers, "ws://"+n.httpAddr)
	}
	nc, err := nats.Connect(strings.Join(servers, ","), nats.DontRandomize(), nats.Token(token), nats.Name(nuid.Next()), reconnectForever)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	s := &subscriber{nc: nc, texts: map[string]bool{}}
	_, err = nc.Subscribe(rollingSubject, func(m *nats.Msg) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.texts[textOf(m.Data)] = true
	})
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return s
}

// count returns the number of distinct statuses received.
func (s *subscriber) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.texts)
}

func reconnectForever(o *nats.Options) error {
	o.AllowReconnect, o.MaxReconnect, o.ReconnectWait = true, -1, 100*time.Millisecond
	return nil
}
