//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// roamingClient is a client behind a load balancer. Its address is fixed, and the proxy decides
// which node it reaches.
type roamingClient struct {
	client *chaosClient
	proxy  *faultProxy
	node   *clusterNode
}

// moveTo sends the client's next connection to the node.
func (r *roamingClient) moveTo(to *clusterNode) {
	r.node = to
	r.proxy.setTarget(strings.TrimPrefix(to.HTTP, "http://"))
}

// cut resets the client's current connection.
func (r *roamingClient) cut() { r.proxy.each((*proxyConn).cut) }

// startRoamingClients starts two clients each of nats.go, nats-core and @statuswire/client,
// spread over the nodes and subscribed to all the conversations.
func startRoamingClients(t *testing.T, c *cluster, user string, conversations ...string) ([]*roamingClient, *chaosLog) {
	t.Helper()
	token := c.Nodes[0].run(t, "token", "--user", user)
	var all []*roamingClient
	var clients []*chaosClient
	var statuswireClients, core, goTabs []plannedClient
	add := func(kind string, mode guarantee, to *[]plannedClient) {
		for i := range 2 {
			r := &roamingClient{client: &chaosClient{name: fmt.Sprintf("%s %d", kind, i+1), kind: kind, guarantee: mode}, proxy: startProxy(t)}
			r.moveTo(c.Nodes[len(all)%len(c.Nodes)])
			p := plannedClient{Name: r.client.name, Token: token, URL: "ws://" + r.proxy.address(), Quick: true, Library: kind, Conversations: map[string][]string{}}
			for _, id := range conversations {
				subject := "status." + id + ".engine"
				r.client.subjects = append(r.client.subjects, subject)
				p.Subjects = append(p.Subjects, subject)
				p.Conversations[id] = []string{"engine"}
			}
			*to = append(*to, p)
			all, clients = append(all, r), append(clients, r.client)
		}
	}
	add("@statuswire/client", exactlyOnce, &statuswireClients)
	add("@nats-io/nats-core", atLeastOnce, &core)
	add("nats.go", atLeastOnce, &goTabs)
	log := newChaosLog(clients)
	startNodeClients(t, log, "chaos/ours.mjs", "", statuswireClients)
	startNodeClients(t, log, "chaos/unmodified.mjs", "", core)
	for _, p := range goTabs {
		startGoClient(t, log, p)
	}
	return all, log
}

// startGoClient runs a resumable nats.go client until the test ends.
func startGoClient(t *testing.T, log *chaosLog, p plannedClient) {
	t.Helper()
	report := func(s clientReport) {
		s.Client = p.Name
		if err := log.add(s); err != nil {
			panic(err)
		}
	}
	nc, err := nats.Connect(p.URL, nats.Token(p.Token), nats.Name(nuid.Next()),
		nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond), nats.ReconnectJitter(0, 0), nats.Timeout(10*time.Second),
		nats.PingInterval(2*time.Second), nats.MaxPingsOutstanding(2),
		nats.ReconnectHandler(func(*nats.Conn) { report(clientReport{Reconnected: true}) }),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			if sub != nil {
				report(clientReport{Violation: fmt.Sprintf("%s: %v", sub.Subject, err)})
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	for _, subject := range p.Subjects {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { report(reportFromMsg(m)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	report(clientReport{Ready: true})
}

// reportFromMsg converts a status from chaosPublisher to a report.
func reportFromMsg(m *nats.Msg) clientReport {
	var published struct{ Metadata struct{ N uint64 } }
	if err := json.Unmarshal(m.Data, &published); err != nil {
		return clientReport{Violation: err.Error()}
	}
	seq, err := strconv.ParseUint(m.Header.Get(status.HeaderSequence), 10, 64)
	if err != nil {
		return clientReport{Violation: err.Error()}
	}
	return clientReport{Subject: m.Subject, N: published.Metadata.N, Seq: seq}
}

// roamingRun is a test in which clients move between nodes while statuses are published and
// nodes fail.
type roamingRun struct {
	t         *testing.T
	cluster   *cluster
	tabs      []*roamingClient
	log       *chaosLog
	publisher *chaosPublisher
	next      int // index of the next client to move
	moves     int
	behind    []string // clients that were lagging at the last check
}

// statusesPerSecond is the rate that each client receives: 50 from each of four conversations.
const statusesPerSecond = 200

// TestRoamingClientsLoseNothingDuringNodeFailures moves clients between nodes while the stream
// leader is killed and nodes are stalled and restarted. With -chaos.full, the leader is killed
// ten times and every node is restarted.
func TestRoamingClientsLoseNothingDuringNodeFailures(t *testing.T) {
	t.Parallel()
	r := startRoaming(t)
	stop, published := r.publish()
	r.runPhase("tabs go round", r.rotateClients)
	kills, stallTime, restarts := 1, 5*time.Second, r.cluster.Nodes[:1]
	if *chaosFull {
		kills, stallTime, restarts = 10, 20*time.Second, r.cluster.Nodes
	}
	for range kills {
		if duplicates := r.runPhase("the leader is killed", r.killLeader); *chaosFull && duplicates > maxDuplicateSeconds*statusesPerSecond {
			t.Errorf("a client got %d duplicates, more than %d seconds' worth", duplicates, maxDuplicateSeconds)
		}
	}
	if *chaosFull {
		r.runPhase("a follower stands still", func() { r.stallNode(r.follower(), stallTime) })
	}
	r.runPhase("the leader stands still", func() { r.stallNode(r.cluster.leader(t, "STATUS"), stallTime) })
	for _, node := range restarts {
		r.runPhase(node.Name+" is restarted", func() { r.restart(node) })
	}
	stop()
	if err := <-published; err != nil {
		t.Fatalf("not everything was acknowledged: %v", err)
	}
	r.verify()
}

// rotateClients moves each client through every node twice.
func (r *roamingRun) rotateClients() {
	for range 2 * len(r.cluster.Nodes) {
		for _, tab := range r.tabs {
			r.move(tab, r.cluster.Nodes)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func (r *roamingRun) killLeader() {
	leader := r.cluster.leader(r.t, "STATUS")
	leader.Kill()
	r.removeFromBalancer(leader)
	r.roam(7*time.Second, r.cluster.others(leader)) // an election takes 4 to 9 s
	leader.restart(r.t)
}

// follower returns a node that neither leads the stream nor has the publisher's connection.
func (r *roamingRun) follower() *clusterNode {
	all := r.cluster.others(r.cluster.leader(r.t, "STATUS"))
	if all[0].NATS == r.publisher.js.Conn().ConnectedUrl() {
		return all[1]
	}
	return all[0]
}

func (r *roamingRun) stallNode(node *clusterNode, d time.Duration) {
	thaw := node.freeze(r.t)
	r.removeFromBalancer(node)
	r.roam(d, r.cluster.others(node))
	thaw()
	r.roam(2*time.Second, r.cluster.Nodes)
}

func (r *roamingRun) restart(node *clusterNode) {
	r.removeFromBalancer(node)
	node.stopDuringElections(r.t)
	node.restart(r.t)
	r.roam(2*time.Second, r.cluster.Nodes)
}

func startRoaming(t *testing.T) *roamingRun {
	t.Helper()
	c := startCluster(t, 3)
	r := &roamingRun{t: t, cluster: c}
	subjects, ids := map[string][]string{}, []string(nil)
	for i := range 4 {
		id := fmt.Sprintf("c%d", i)
		c.create(t, id)
		subjects[id], ids = []string{"status." + id + ".engine"}, append(ids, id)
	}
	var services []string
	for _, n := range c.Nodes {
		services = append(services, n.NATS)
	}
	r.publisher = newChaosPublisher(t, c.Nodes[0].statuswire, strings.Join(services, ","), subjects)
	r.publisher.rate = statusesPerSecond / float64(len(ids))
	r.tabs, r.log = startRoamingClients(t, c, "alice", ids...)
	r.wait("every tab is subscribed", testkit.WaitLimit, r.log.allReady)
	return r
}

// publish starts the publisher. After stop, published yields a result once the pending statuses
// are acknowledged.
func (r *roamingRun) publish() (stop func(), published chan error) {
	ctx, stop := context.WithCancel(r.t.Context())
	r.t.Cleanup(stop)
	published = make(chan error, 1)
	go func() { published <- r.publisher.run(ctx, r.t.Context()) }() // exits with the test
	return stop, published
}

func (r *roamingRun) wait(what string, timeout time.Duration, condition func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(timeout); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("not within %v: %s; lagging: %q, errors: %q", timeout, what, r.behind, r.log.clientErrors())
		}
	}
}

// hasAll reports whether every client has received all statuses in acked.
func (r *roamingRun) hasAll(acked map[string][]uint64) bool {
	r.behind = r.log.lagging(acked)
	return len(r.behind) == 0
}

// move reconnects the client to the next of the nodes.
func (r *roamingRun) move(tab *roamingClient, nodes []*clusterNode) {
	i := slices.Index(nodes, tab.node)
	tab.moveTo(nodes[(i+1)%len(nodes)])
	tab.cut()
	r.moves++
}

// removeFromBalancer sends no new connections to the node. Clients that are connected to it
// must notice its failure themselves.
func (r *roamingRun) removeFromBalancer(node *clusterNode) {
	others := r.cluster.others(node)
	for i, tab := range r.tabs {
		if tab.node == node {
			tab.moveTo(others[i%len(others)])
		}
	}
}

// roam moves one client after another for d.
func (r *roamingRun) roam(d time.Duration, nodes []*clusterNode) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(700 * time.Millisecond) {
		r.next++
		r.move(r.tabs[r.next%len(r.tabs)], nodes)
	}
}

// runPhase runs do, and waits until every client has caught up and delivery is steady again.
// The wait matters because any number of recent statuses may be redelivered. It returns the
// highest duplicate count of any client.
func (r *roamingRun) runPhase(phase string, do func()) (duplicates int) {
	r.t.Helper()
	r.log.resetSilence()
	r.publisher.resetAckTimes()
	before := r.duplicateCounts()
	do()
	acked := r.publisher.ackedSnapshot()
	r.wait("after "+phase+" every tab has caught up", catchUpTimeout, func() bool { return r.hasAll(acked) })
	p99, slowest := r.publisher.ackLatency()
	silence := r.log.longestSilence()
	for tab, now := range r.duplicateCounts() {
		duplicates = max(duplicates, now-before[tab])
	}
	r.t.Logf("while %s: acknowledgement p99 %v, max %v; longest client silence %v; at most %d duplicates per client; %d moves so far",
		phase, p99, slowest, silence.Round(time.Millisecond), duplicates, r.moves)
	r.waitForSteadyState(phase)
	return duplicates
}

// catchUpTimeout limits the catch-up after an outage, which can take longer than the outage on
// a slow machine.
const catchUpTimeout = 3 * time.Minute

// waitForSteadyState waits until the publisher's backlog is delivered and its rate has been
// normal for a while. With -chaos.full, which limits duplicates, that period is
// maxDuplicateSeconds.
func (r *roamingRun) waitForSteadyState(after string) {
	r.t.Helper()
	steady := time.Second
	if *chaosFull {
		steady = maxDuplicateSeconds * time.Second
	}
	start, baseline := time.Now(), totalAcked(r.publisher.ackedSnapshot())
	r.wait("after "+after+" the publisher is at its usual pace", catchUpTimeout, func() bool {
		now, took := totalAcked(r.publisher.ackedSnapshot()), time.Since(start)
		if now-baseline > statusesPerSecond*(int(took.Seconds())+1)*6/5 { // still catching up
			start, baseline = time.Now(), now
			return false
		}
		return took > steady && now > baseline
	})
	acked := r.publisher.ackedSnapshot() // a snapshot, because clients always lag slightly behind the newest status
	r.wait("after "+after+" every tab gets what is new", catchUpTimeout, func() bool { return r.hasAll(acked) })
}

// maxDuplicateSeconds is how many seconds of statuses may be redelivered to a plain NATS client
// when a node is killed (docs/reference/protocol.md).
const maxDuplicateSeconds = 5

// duplicateCounts returns the number of duplicates that each client has received.
func (r *roamingRun) duplicateCounts() map[*roamingClient]int {
	acked := r.publisher.ackedSnapshot()
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	all := map[*roamingClient]int{}
	for _, tab := range r.tabs {
		t, _ := checkDeliveries(acked, tab.client)
		all[tab] = t.duplicates
	}
	return all
}

// totalAcked returns the number of acknowledged statuses.
func totalAcked(acked map[string][]uint64) (n int) {
	for _, list := range acked {
		n += len(list)
	}
	return n
}

// verify checks each client's deliveries and the number of stored statuses.
func (r *roamingRun) verify() {
	acked := r.publisher.ackedSnapshot()
	r.wait("every tab has everything", catchUpTimeout, func() bool { return r.hasAll(acked) })
	total := totalAcked(acked)
	if stored := r.cluster.Nodes[0].lastSequence(r.t); stored != total {
		r.t.Errorf("%d are acknowledged and %d stored", total, stored)
	}
	for _, text := range r.publisher.faults { // no lock needed: the publisher has stopped
		r.t.Error(text)
	}
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	for _, tab := range r.tabs {
		stats, faults := checkDeliveries(acked, tab.client)
		for _, fault := range faults {
			r.t.Error(fault)
		}
		if len(tab.client.gaps) > 0 {
			r.t.Errorf("%s was told of gaps %v", tab.client.name, tab.client.gaps)
		}
		r.t.Logf("%s: %d of %d statuses, %d doubles", tab.client.name, stats.arrivals-stats.duplicates, stats.statuses, stats.duplicates)
	}
}
