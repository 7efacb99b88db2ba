package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var (
	chaosFull = flag.Bool("chaos.full", false, "break things for five minutes")
	chaosSeed = flag.Uint64("chaos.seed", 0, "what breaks, and when; 0 picks one")
	chaosTime = flag.Duration("chaos.time", 0, "how long things break; 0 is what the form says")
	chaosKeep = flag.Bool("chaos.keep", false, "with links: keep, so that the NATS server decides each login; the forgetful form does anyway")
)

// chaosProfile sets the size and fault rates of a chaos test.
type chaosProfile struct {
	duration                                                     time.Duration // how long faults are injected
	conversations                                                int
	rate                                                         float64 // statuses per second, over all conversations
	statuswireClients, coreClients, wsClients, sseClients        int     // number of clients of each kind
	clientFaultInterval, publisherFaultInterval, restartInterval time.Duration
	maxStall                                                     time.Duration // longest network stall
	settleTimeout                                                time.Duration // time for all clients to catch up
	quick                                                        bool          // fast reconnects for every @statuswire/client, not only every second one
	padding                                                      int           // extra bytes per status
	retention                                                    string        // retention block of the configuration; "" keeps everything
	keepLinks                                                    bool          // links: keep
	resume                                                       string        // resume block of the configuration; "" is the default
	nodes                                                        int           // cluster size; 0 for a single server
}

var (
	chaosShort = chaosProfile{
		duration: 20 * time.Second, conversations: 6, rate: 60, statuswireClients: 8, coreClients: 4, wsClients: 4, sseClients: 3, quick: true,
		clientFaultInterval: 500 * time.Millisecond, publisherFaultInterval: 2 * time.Second, restartInterval: 6 * time.Second,
		maxStall: 5 * time.Second, settleTimeout: 2 * time.Minute,
	}
	// chaosLowRetention keeps about four seconds of statuses, which is shorter than many client
	// outages.
	chaosLowRetention = chaosProfile{
		duration: 20 * time.Second, conversations: 6, rate: 60, statuswireClients: 8, coreClients: 4, wsClients: 4, sseClients: 3, quick: true,
		clientFaultInterval: 500 * time.Millisecond, publisherFaultInterval: 2 * time.Second, restartInterval: 8 * time.Second,
		maxStall: 15 * time.Second, settleTimeout: 2 * time.Minute,
		padding: 4 << 10, retention: "retention { max_bytes: 1MB }\n", keepLinks: true,
	}
	chaosLong = chaosProfile{
		duration: 5 * time.Minute, conversations: 20, rate: 200, statuswireClients: 50, coreClients: 25, wsClients: 25, sseClients: 10,
		clientFaultInterval: 250 * time.Millisecond, publisherFaultInterval: 5 * time.Second, restartInterval: 25 * time.Second,
		maxStall: 20 * time.Second, settleTimeout: 2 * time.Minute,
	}
)

func (f chaosProfile) links() string {
	if f.keepLinks || *chaosKeep {
		return "links: keep\n"
	}
	return ""
}

// chaosCategories are the categories that the test publishes to.
var chaosCategories = []string{"engine", "tool", "progress"}

const chaosConfig = `
limits {
  categories: 100
  operations: 1000
  subscription_changes: 10000
  connections_per_user: 1000
  connections_per_address: 10000
  upgrades_per_address: 10000
}
keepalive { ping_interval: 5s, pong_timeout: 5s }
shutdown { drain: 15s, close_spread: 1s }
`

// chaosIdleTimeout is how long an SSE client waits for data: a little over two keepalive
// intervals.
const chaosIdleTimeout = 12 * time.Second

func runChaos(t *testing.T, profile chaosProfile) {
	t.Parallel()
	profile.duration = cmp.Or(*chaosTime, profile.duration)
	seed := *chaosSeed
	for seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed %d; reproduce with -chaos.seed %d", seed, seed)
	c := newChaos(t, profile, seed)
	c.waitUntil("every client is subscribed", testkit.WaitLimit, c.log.allReady)
	c.injectFaults()
	c.verify()
}

// chaosRun holds the state of one chaos test.
type chaosRun struct {
	t       *testing.T
	profile chaosProfile
	seed    uint64
	random  *rand.Rand // used only by the test's goroutine

	config, dataDir string
	server          *statuswire   // the current server; in a cluster, the first one started
	servers         int           // started so far
	cluster         *cluster      // nil for a single server
	routes          []*faultProxy // one proxy in front of each cluster node
	clientProxy     *faultProxy
	serviceProxy    *faultProxy
	publisher       *chaosPublisher
	clients         []*chaosClient
	kinds           map[string]int // number of clients by kind
	log             *chaosLog

	mu     sync.Mutex     // guards the fields below
	faults map[string]int // by kind
	events []chaosEvent   // faults injected into cluster nodes
}

func newChaos(t *testing.T, profile chaosProfile, seed uint64) *chaosRun {
	c := &chaosRun{t: t, profile: profile, seed: seed, random: rand.New(rand.NewPCG(seed, 1<<32)), faults: map[string]int{}, kinds: map[string]int{},
		config: writeConfig(t, chaosConfig+profile.retention+profile.resume+profile.links()), dataDir: t.TempDir(), clientProxy: startProxy(t), serviceProxy: startProxy(t)}
	if profile.nodes > 0 {
		c.startNodes()
	} else {
		c.startServer()
	}

	subjects := map[string][]string{}
	var users []string
	for i := range 10 {
		users = append(users, fmt.Sprintf("user%d", i))
	}
	for i := range profile.conversations {
		id := fmt.Sprintf("c%d", i)
		args := []string{"conversation", "create", id, "--owner", "owner"}
		for _, user := range users {
			args = append(args, "--member", user)
		}
		c.server.run(t, args...)
		for _, category := range chaosCategories {
			subjects[id] = append(subjects[id], "status."+id+"."+category)
		}
	}
	c.publisher = newChaosPublisher(t, c.server, "nats://"+c.serviceProxy.address(), subjects)
	c.publisher.rate = profile.rate / float64(profile.conversations)
	c.publisher.repeatRatio = 0.03
	c.publisher.seed = seed
	c.publisher.padding = profile.padding
	c.startClients(users)
	return c
}

// startServer starts or restarts the server.
func (c *chaosRun) startServer() {
	s := launch(c.t, c.dataDir, "--config", c.config)
	c.servers++
	number := c.servers
	c.t.Cleanup(func() {
		s.Stop()
		if c.t.Failed() {
			c.t.Logf("the end of the log of server %d:\n%s", number, lastLines(s.Log(), 40))
		}
	})
	c.server = s
	if err := s.waitReady(); err != nil {
		c.t.Fatal(err)
	}
	c.clientProxy.setTarget(strings.TrimPrefix(s.HTTP, "http://"))
	c.serviceProxy.setTarget(strings.TrimPrefix(s.NATS, "nats://"))
}

func (c *chaosRun) startClients(users []string) {
	var tokens []string
	for _, user := range users { // the tokens must outlast the test
		tokens = append(tokens, c.server.run(c.t, "token", "--user", user, "--ttl", (c.profile.duration+time.Hour).String()))
	}
	token := func() string { return tokens[c.random.IntN(len(tokens))] }
	var statuswireClients, unmodified []plannedClient
	for i := range c.profile.statuswireClients {
		client := c.addClient("@statuswire/client", exactlyOnce)
		p := plannedClient{Name: client.name, Token: token(), Conversations: map[string][]string{}, Quick: c.profile.quick || i%2 == 0}
		for range 3 {
			conversation, categories := c.addConversation(client)
			p.Conversations[conversation] = categories
		}
		statuswireClients = append(statuswireClients, p)
	}
	for _, library := range []struct {
		name  string
		count int
	}{{"@nats-io/nats-core", c.profile.coreClients}, {"nats.ws", c.profile.wsClients}} {
		for range library.count {
			client := c.addClient(library.name, atLeastOnce)
			p := plannedClient{Name: client.name, Token: token(), Library: library.name, Covered: map[string][]string{}}
			for range 3 {
				conversation, categories := c.addConversation(client)
				if len(categories) == len(chaosCategories) {
					for _, category := range categories {
						all := "status." + conversation + ".*"
						p.Covered[all] = append(p.Covered[all], "status."+conversation+"."+category)
					}
					categories = []string{"*"}
				}
				for _, category := range categories {
					p.Subjects = append(p.Subjects, "status."+conversation+"."+category)
				}
			}
			unmodified = append(unmodified, p)
		}
	}
	var readers []*sseClient
	for range c.profile.sseClients {
		client := c.addClient("server-sent events", atLeastOnce)
		r := &sseClient{name: client.name, token: token(), idleTimeout: chaosIdleTimeout, expectGaps: c.profile.retention != ""}
		var categories []string
		r.conversation, categories = c.addConversation(client)
		r.subjects = client.subjects
		r.url = fmt.Sprintf("http://%s/v1/conversations/%s/events?categories=%s", c.clientProxy.address(), r.conversation, strings.Join(categories, ","))
		readers = append(readers, r)
	}
	c.log = newChaosLog(c.clients)
	startNodeClients(c.t, c.log, "chaos/ours.mjs", "ws://"+c.clientProxy.address(), statuswireClients)
	startNodeClients(c.t, c.log, "chaos/unmodified.mjs", "ws://"+c.clientProxy.address(), unmodified)
	ctx, stop := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	for _, reader := range readers {
		reader.log = c.log
		reading.Go(func() { reader.run(ctx) })
	}
	c.t.Cleanup(func() {
		stop()
		reading.Wait()
	})
}

// addClient adds the next client of a kind.
func (c *chaosRun) addClient(kind string, mode guarantee) *chaosClient {
	c.kinds[kind]++
	client := &chaosClient{name: fmt.Sprintf("%s %d", kind, c.kinds[kind]), kind: kind, guarantee: mode}
	c.clients = append(c.clients, client)
	return client
}

// addConversation subscribes a client to one more conversation, with all categories or two of
// them.
func (c *chaosRun) addConversation(client *chaosClient) (conversation string, categories []string) {
	for {
		conversation = fmt.Sprintf("c%d", c.random.IntN(c.profile.conversations))
		if !slices.ContainsFunc(client.subjects, func(s string) bool { return strings.HasPrefix(s, "status."+conversation+".") }) {
			break
		}
	}
	categories = slices.Clone(chaosCategories)
	if c.random.IntN(2) == 0 {
		omitted := c.random.IntN(len(categories))
		categories = slices.Delete(categories, omitted, omitted+1)
	}
	for _, category := range categories {
		client.subjects = append(client.subjects, "status."+conversation+"."+category)
	}
	return conversation, categories
}

// waitUntil polls the condition and fails the test after the timeout.
func (c *chaosRun) waitUntil(what string, timeout time.Duration, condition func() bool) bool {
	c.t.Helper()
	for deadline := time.Now().Add(timeout); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Errorf("not within %v: %s", timeout, what)
			return false
		}
	}
	return true
}

// injectFaults publishes while it injects faults. It returns when the faults have healed and
// all clients have had time to catch up.
func (c *chaosRun) injectFaults() {
	start := time.Now()
	faults, stopFaults := context.WithTimeout(c.t.Context(), c.profile.duration)
	defer stopFaults()
	abortCtx, stop := context.WithTimeout(c.t.Context(), c.profile.duration+c.profile.settleTimeout)
	defer stop()
	published := make(chan error, 1)
	go func() { published <- c.publisher.run(faults, abortCtx) }() // exits when abortCtx is done
	var breaking sync.WaitGroup
	breaking.Go(func() {
		c.breakConnections(faults, abortCtx, c.clientProxy, "browser", c.profile.clientFaultInterval, 1)
	})
	breaking.Go(func() {
		c.breakConnections(faults, abortCtx, c.serviceProxy, "publisher", c.profile.publisherFaultInterval, 2)
	})
	if c.cluster != nil {
		c.breakNodes(faults, abortCtx)
	} else {
		c.restartServers(faults)
	}
	breaking.Wait()
	c.clientProxy.heal()
	c.serviceProxy.heal()

	healed := time.Now()
	if err := <-published; err != nil {
		c.t.Errorf("not everything was acknowledged within %v: %v", c.profile.settleTimeout, err)
		return
	}
	if c.profile.retention != "" {
		// A gap is reported with the next status, so make sure that there is one.
		c.publishOneOfEach(abortCtx)
	}
	acked := c.publisher.ackedSnapshot()
	caughtUp := func() bool { return len(c.log.lagging(acked)) == 0 }
	if !c.waitUntil("every client has caught up", time.Until(healed.Add(c.profile.settleTimeout)), caughtUp) {
		c.t.Logf("behind: %q", c.log.lagging(acked))
		return
	}
	c.t.Logf("injected faults for %v; all clients caught up %v later", healed.Sub(start).Round(time.Second), time.Since(healed).Round(100*time.Millisecond))
	// Publish one more status per subject. Any late duplicate would arrive before it.
	c.publishOneOfEach(abortCtx)
	acked = c.publisher.ackedSnapshot()
	c.waitUntil("every client has the last status", c.profile.settleTimeout, caughtUp)
}

func (c *chaosRun) publishOneOfEach(abortCtx context.Context) {
	for subject := range c.publisher.ackedSnapshot() {
		c.publisher.publishNext(abortCtx, c.random, subject)
	}
}

// breakConnections breaks random connections one at a time. Each kind of fault occurs once
// before any repeats, and at least once even if ctx is done early.
func (c *chaosRun) breakConnections(ctx, abortCtx context.Context, n *faultProxy, label string, period time.Duration, stream uint64) {
	random := rand.New(rand.NewPCG(c.seed, 1<<33+stream))
	faultKinds := []struct {
		name string
		do   func(*proxyConn)
	}{
		{"reset", (*proxyConn).cut},
		{"cut without FIN", (*proxyConn).blackhole},
		{"half-open, the server gone", (*proxyConn).resetServer},
		{"half-open, the client gone", (*proxyConn).resetClient},
		{"stalled", func(l *proxyConn) {
			l.stall(time.Second + time.Duration(random.Int64N(int64(c.profile.maxStall-time.Second))))
		}},
	}
	for _, fault := range faultKinds {
		c.count(label+" "+fault.name, 0)
	}
	var order []int
	for broken := 0; ctx.Err() == nil || broken < len(faultKinds); {
		pause := time.NewTimer(period/2 + time.Duration(random.Int64N(int64(period))))
		select {
		case <-pause.C:
		case <-abortCtx.Done():
			pause.Stop()
			return
		}
		l := n.pick(random)
		if l == nil {
			continue
		}
		if len(order) == 0 {
			order = random.Perm(len(faultKinds))
		}
		fault := faultKinds[order[0]]
		order = order[1:]
		fault.do(l)
		if c.cluster != nil && n != c.clientProxy && n != c.serviceProxy {
			c.logEvent("%s: a route is %s", c.cluster.Nodes[slices.Index(c.routes, n)].Name, fault.name)
		}
		broken++
		c.count(label+" "+fault.name, 1)
	}
}

// restartServers alternately kills and stops the server, and then restarts it. Each method is
// used at least once, even if ctx is done early.
func (c *chaosRun) restartServers(ctx context.Context) {
	const killed, ended = "server kill -9", "server SIGTERM"
	methods := []string{killed, ended}
	c.random.Shuffle(len(methods), func(i, j int) { methods[i], methods[j] = methods[j], methods[i] })
	for i := 0; ; i++ {
		pause := time.NewTimer(c.profile.restartInterval*3/4 + time.Duration(c.random.Int64N(int64(c.profile.restartInterval/2))))
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			if i >= len(methods) {
				return
			}
		}
		method := methods[i%len(methods)]
		c.count(method, 1)
		if method == killed {
			c.server.Kill()
		} else if err := c.server.Stop(); err != nil {
			c.t.Errorf("the server did not end cleanly: %v", err)
		}
		c.startServer()
	}
}

// count adds to the counter of a fault kind. verify requires every kind to have occurred.
func (c *chaosRun) count(fault string, times int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[fault] += times
}

// verify checks every client's deliveries and logs the totals.
func (c *chaosRun) verify() {
	acked := c.publisher.ackedSnapshot()
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	sums := map[string]deliveryStats{}
	for _, client := range c.clients {
		sum, faults := checkDeliveries(acked, client)
		for _, fault := range faults {
			c.t.Error(fault)
		}
		if len(faults) > 0 {
			c.t.Logf("%s:\n%s", client.name, c.log.timelines[client.name].format(c.events))
		}
		if len(client.gaps) > 0 && c.profile.retention == "" {
			c.t.Errorf("%s: got gaps %v although nothing is dropped", client.name, client.gaps)
		}
		total := sums[client.kind]
		total.add(sum)
		sums[client.kind] = total
	}
	for _, text := range c.publisher.faults {
		c.t.Error(text)
	}
	var all deliveryStats
	for _, sum := range sums {
		all.add(sum)
	}
	if all.missed == 0 && c.profile.retention != "" {
		c.t.Error("no client missed a status: the retention limit is too high")
	}
	p := c.publisher
	c.t.Logf("published %d, retried %d, deliberately repeated %d, acknowledged as duplicates %d",
		p.published.Load(), p.retries.Load(), p.repeats.Load(), p.duplicates.Load())
	for _, kind := range slices.Sorted(maps.Keys(sums)) {
		sum := sums[kind]
		c.t.Logf("%s: %d clients, %d statuses expected, %d received, %d duplicates, %d missed in reported gaps",
			kind, sum.clients, sum.statuses, sum.arrivals, sum.duplicates, sum.missed)
	}
	c.t.Logf("client connections %d, publisher connections %d, reported reconnects %d", c.clientProxy.opened, c.serviceProxy.opened, c.log.reconnects)
	for _, fault := range slices.Sorted(maps.Keys(c.faults)) {
		c.t.Logf("%4d × %s", c.faults[fault], fault)
		if c.faults[fault] == 0 {
			c.t.Errorf("fault %s never occurred", fault)
		}
	}
}

// logEvent records a node event for failure diagnosis.
func (c *chaosRun) logEvent(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, newChaosEvent(format, args...))
}

func lastLines(text string, count int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}
