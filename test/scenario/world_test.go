//go:build scenario

package scenario

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// world plays one plan.
type world struct {
	t       *testing.T
	ctx     context.Context // ends after the report
	plan    plan
	started time.Time

	binary, dir, logs                        string
	traceFile                                *os.File
	operatorToken, serviceToken, tokenSecret string

	nodes         []*node
	users         []*user // those that operations act on
	owner         *user   // has access to every conversation, and keeps its pages open
	conversations []*conversation
	publishers    publishers
	javaScript    *javaScript

	backgroundOperations sync.WaitGroup

	mu sync.Mutex // guards the fields below, and what can change in pages, users and conversations
	record
	links           []*link
	victims         []*node // of the current node fault, until all nodes are ready again
	inLongFault     bool
	pageCount       int
	events          []event
	operationCounts map[string]int
}

func play(t *testing.T, p plan, binary, logs string) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	w := &world{t: t, ctx: ctx, plan: p, started: time.Now(), binary: binary, dir: t.TempDir(), logs: logs, operationCounts: map[string]int{}}
	w.record = record{expires: p.smallRetention, replicated: p.cluster, undated: p.accessInToken, statuses: map[string]*published{}, end: never}
	w.traceFile = w.openLog("scenario")
	defer w.killNodes()
	defer w.report()
	w.setUp()

	acting, stopActing := context.WithCancel(ctx)
	defer stopActing()
	var actors sync.WaitGroup
	actors.Go(func() { w.operate(acting) })
	actors.Go(func() { w.breakConnections(acting) })
	actors.Go(func() { w.flood(acting) })
	w.breakNodes()
	stopActing()
	actors.Wait()
	w.backgroundOperations.Wait()
	w.log(faultEvent, "all faults and operations have ended")
	backup := w.takeBackup()
	if w.settle() {
		w.restoreBackup(backup)
	}
	w.awaitReady()
}

func (w *world) setUp() {
	w.trace("%v", w.plan)
	w.startNodes()
	w.operatorToken = w.readKey("operator.token")
	w.serviceToken = w.readKey("service.token")
	w.tokenSecret = w.readKey("token.secret")
	w.startJavaScript()
	w.awaitReady()
	for _, n := range w.nodes {
		n.ready.Store(true)
		go w.followReadiness(n)
	}
	w.startServices()
	w.createUsers()
	w.createConversations()
	random := w.plan.random("pages", 0)
	for _, u := range append(slices.Clone(w.users), w.owner) {
		w.reload(random, u, nil)
	}
	w.awaitDelivery(w.now())
}

// settle waits until the pages have caught up, and reports whether they have. A new page then reads all
// that is stored.
func (w *world) settle() bool {
	// Publishing goes on for now, because a gap is reported with the next status.
	due := w.now() + maxStall
	w.sleep(maxStall + 2*servicePause)
	caughtUp := w.awaitDelivery(due)
	w.mu.Lock()
	w.end = w.now()
	w.due = due
	w.mu.Unlock()
	for _, c := range w.conversations {
		w.stopPublishers(c)
	}
	if caughtUp {
		w.openAuditPages()
		caughtUp = w.awaitDelivery(never)
		w.mu.Lock()
		w.due = never
		w.mu.Unlock()
	}
	return caughtUp
}

// awaitDelivery waits until every page with access has what was sent before due. It gives up
// after more than a minute, and leaves the complaint to the oracle.
func (w *world) awaitDelivery(due moment) bool {
	isBehind := func(watch *watch) bool {
		if watch.released != never {
			return false
		}
		_, problem := w.checkDelivery(watch, due)
		return problem != ""
	}
	for deadline := w.now() + recoveryLimit + 10*time.Second; w.now() < deadline && w.sleep(time.Second); {
		w.mu.Lock()
		behind := slices.ContainsFunc(w.watches, isBehind)
		w.mu.Unlock()
		if !behind {
			return true
		}
	}
	return false
}

func (w *world) now() moment { return time.Since(w.started) }

// sleep returns false if the scenario has ended.
func (w *world) sleep(d time.Duration) bool { return sleep(w.ctx, d) }

func sleep(ctx context.Context, d time.Duration) bool {
	pause.For(ctx.Done(), d)
	return ctx.Err() == nil
}

// operationLimit is how long an operation may take, with the longest fault in between.
const operationLimit = recoveryLimit + testkit.WaitLimit
