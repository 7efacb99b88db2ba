//go:build scenario

package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const (
	directCategory = "error"    // statuses that go to a particular node, and batches
	runCategory    = "workflow" // the events of runs
	servicePause   = 500 * time.Millisecond
)

// sendFunc tries to publish a status. It returns the sequence, or 0 if no reply is expected.
type sendFunc func(ctx context.Context, s *published) (seq uint64, err error)

// serviceKind is a publisher behind the balancer.
type serviceKind struct {
	category string
	address  func(*node) string
	connect  func(w *world, address string) sendFunc
}

var serviceKinds = registry[serviceKind]{}

// publishers holds the services' connections.
type publishers struct {
	balanced []balancedService
	direct   map[*node][]sendFunc
	// Jobs give up if faults add up to half a minute, so their links get no connection faults.
	jobLink, viewerLink *link
	jobs                *broadcaster.Publisher
}

type balancedService struct {
	*service
	category string
	send     sendFunc
}

func (w *world) startServices() {
	for _, name := range serviceKinds.names() {
		kind := serviceKinds[name]
		s := &service{link: w.addLink(&link{name: name, address: kind.address}), started: w.now()}
		w.services = append(w.services, s)
		w.publishers.balanced = append(w.publishers.balanced, balancedService{s, kind.category, kind.connect(w, s.link.Address())})
	}
	w.publishers.direct = map[*node][]sendFunc{}
	for _, n := range w.nodes {
		nc := w.connectNATS(n.natsAddress())
		w.publishers.direct[n] = []sendFunc{w.sendAcknowledged(nc), w.sendPlain(nc), w.sendOneRequest(n)}
	}
	w.publishers.jobLink = w.addLink(&link{name: "the workers", address: (*node).httpAddress, reliable: true})
	w.publishers.viewerLink = w.addLink(&link{name: "the viewers of runs", address: (*node).httpAddress, reliable: true})
	w.publishers.jobs = w.connectGo(w.publishers.jobLink.Address())
}

func (w *world) startPublishersLocked(c *conversation) {
	ctx := c.publishing
	g := c.current
	for _, s := range w.publishers.balanced {
		c.publishers.Go(func() { w.publishSteadily(ctx, g, s) })
	}
	random := w.plan.random("direct "+c.id, 0)
	c.publishers.Go(func() {
		for sleep(ctx, servicePause) {
			w.publishThrough(random, pick(random, w.nodes), c)
		}
	})
}

// stopPublishers returns when no status is on its way to a node any more. A status that arrives
// later would belong to the id's next conversation.
func (w *world) stopPublishers(c *conversation) {
	w.mu.Lock()
	c.stop()
	w.mu.Unlock()
	c.publishers.Wait()
	w.sleep(time.Second)
	w.mu.Lock()
	var stalledUntil moment
	for _, s := range w.services {
		for _, began := range s.link.faults {
			stalledUntil = max(stalledUntil, began+maxStall)
		}
	}
	w.mu.Unlock()
	w.sleep(stalledUntil + time.Second - w.now())
}

// publishSteadily repeats each status with the same id until it succeeds.
func (w *world) publishSteadily(ctx context.Context, g *generation, service balancedService) {
	for sleep(ctx, servicePause) {
		w.mu.Lock()
		s := w.newStatusLocked(g, service.category)
		service.statuses = append(service.statuses, s)
		w.mu.Unlock()
		for !w.attempt(ctx, service.link.name, service.send, s) {
			if !sleep(ctx, 200*time.Millisecond) {
				return
			}
		}
	}
}

// publishThrough sends one status to a node, whatever its state, and does not wait for the reply.
func (w *world) publishThrough(random *rand.Rand, n *node, c *conversation) {
	send := pick(random, w.publishers.direct[n])
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx := c.publishing; ctx.Err() == nil {
		s := w.newStatusLocked(c.current, directCategory)
		w.trace("publish %s to %s through %s", s.text, c.id, n)
		c.publishers.Go(func() { w.attempt(ctx, "a publisher on "+n.name, send, s) })
	}
}

// permanentError is a refusal that tells a publisher not to retry.
type permanentError struct{ error }

// attempt reports whether the status needs no further attempt.
func (w *world) attempt(ctx context.Context, publisher string, send sendFunc, s *published) bool {
	seq, err := send(ctx, s)
	_, isRefused := errors.AsType[permanentError](err)
	switch {
	case err == nil:
		w.acknowledge(s, seq)
	case ctx.Err() != nil:
	case isRefused && s.sent > s.generation.created+propagationLimit:
		w.violate(ruleRecovery, s.generation.id, "%s: %s was refused permanently: %v", publisher, s.text, err)
	default:
		w.trace("%s: %s: %v", publisher, s.text, err)
	}
	return err == nil || isRefused
}

func (w *world) newStatusLocked(g *generation, category string) *published {
	s := &published{text: fmt.Sprint("s", len(w.statuses)+1), generation: g, category: category, sent: w.now(), stored: never}
	w.statuses[s.text] = s
	g.statuses = append(g.statuses, s)
	return s
}

// newWordLocked returns a word for a run's text.
func (w *world) newWordLocked(c *conversation) string {
	word := w.newStatusLocked(c.current, runCategory)
	word.inRun = true
	return word.text
}

func (w *world) acknowledge(s *published, seq uint64) {
	if seq == 0 {
		return
	}
	w.mu.Lock()
	w.markStoredLocked(s, seq)
	known := s.seq
	w.mu.Unlock()
	if known != seq {
		w.violate(ruleDelivery, s.generation.id, "%s was acknowledged as sequence %d, but is also stored as %d", s.text, seq, known)
	}
}

func (w *world) markStoredLocked(s *published, seq uint64) {
	s.stored = min(s.stored, w.now())
	if s.seq == 0 && !s.inRun {
		s.seq = seq
	}
}

// message is large enough that a replay takes several round trips, and that a small retention
// keeps only seconds.
func (w *world) message(s *published) status.Message {
	size := 500
	if w.plan.smallRetention {
		size = 4000
	}
	return status.Message{ID: s.text, Category: status.Category(s.category), Text: s.text, Metadata: encode(object{"padding": strings.Repeat("-", size)})}
}
