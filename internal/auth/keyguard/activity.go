package keyguard

import (
	"math"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A message reaches HoldFrom an unknown time after it was sent, so time is counted in rounds. A round
// ends when everything that the keys had published at its sample has passed Deps.Barrier. A connection
// may thus have sent the messages from the round of its login to that of its last activity.

const (
	sampleInterval = drainTime
	// maxSpans limits the closed connections that are remembered separately for one key.
	maxSpans = 64
	// ongoing is the end of a span whose messages may still arrive.
	ongoing = math.MaxUint64
)

// Client is a NATS connection. *engine.ClientActivity implements and describes it.
type Client interface {
	Published() int64
	Open() bool
	ClosedByClient() bool
	Mute()
	Close()
}

// span holds the rounds from first up to, but not including, end.
type span struct{ first, end uint64 }

// connection is one login of a publisher. Once it is listed, only the holder of Guard.sweepMu uses it.
type connection struct {
	client    Client
	published int64
	closing   bool // it was closed at the last sample
	closed    bool // and the server has since had drainTime to route its messages
	span
}

// sample makes the span ongoing if the client may have published since the last call. Calls must be
// drainTime apart.
func (c *connection) sample() {
	if c.closed {
		return
	}
	c.closed = c.closing
	c.closing = !c.client.Open()
	n := c.client.Published()
	mayHavePublished := n != c.published || (c.closed && !c.client.ClosedByClient())
	if mayHavePublished {
		c.published = n
		c.end = ongoing
	}
}

// Connected records the connection of a key that ByPublic has returned, before it can publish.
func (g *Guard) Connected(key keyring.Key, serverID string, clientID uint64) {
	if g.deps.Client == nil {
		return
	}
	client := g.deps.Client(serverID, clientID)
	id := credentialOf(key)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range *g.publishers.Load() {
		switch {
		case p.credential != id:
		case client == nil:
			p.unobserved = true
		default:
			p.connections = append(p.connections, &connection{client: client, span: span{first: g.round.Load()}})
			g.sampling.Do(func() { g.tasks.Go(g.sampleUntilStop) })
		}
	}
}

func (g *Guard) connectionsOf(publishers []*publisher) (all []*connection) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range publishers {
		all = append(all, p.connections...)
	}
	return all
}

func (g *Guard) sampleUntilStop() {
	var active []*connection
	for g.awaitSample(len(active) == 0) {
		active = g.sample()
		if len(active) == 0 || g.deps.Barrier(g.tasks.Context()) == nil {
			g.endRound(active)
		}
	}
}

// awaitSample waits for at least sampleInterval. It returns false after Stop.
func (g *Guard) awaitSample(idle bool) bool {
	if idle {
		return pause.UntilAligned(g.tasks.Done(), 2*sampleInterval)
	}
	return pause.For(g.tasks.Done(), sampleInterval)
}

// sample returns the connections whose messages may not have arrived yet.
func (g *Guard) sample() []*connection {
	g.sweepMu.Lock()
	defer g.sweepMu.Unlock()
	return slices.DeleteFunc(g.connectionsOf(*g.publishers.Load()), func(c *connection) bool {
		c.sample()
		return c.end != ongoing
	})
}

func (g *Guard) endRound(active []*connection) {
	g.sweepMu.Lock()
	defer g.sweepMu.Unlock()
	next := g.round.Add(1)
	for _, c := range active {
		c.end = next
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range *g.publishers.Load() {
		p.connections = slices.DeleteFunc(p.connections, func(c *connection) bool {
			if c.closed && c.end > 0 {
				p.remember(c.span)
			}
			return c.closed
		})
	}
}

func (p *publisher) remember(s span) {
	p.past = append(p.past, s)
	if len(p.past) > maxSpans {
		a := p.past[0]
		b := p.past[1]
		p.past = slices.Replace(p.past, 0, 2, span{min(a.first, b.first), max(a.end, b.end)})
	}
}

// muteQuiet mutes the connections that seem idle, because closing one while it publishes would leave
// messages uncounted. It returns them, with true if the count is complete. The caller must hold
// sweepMu, and close them.
func (g *Guard) muteQuiet(revoked []*publisher) (counted map[*connection]bool) {
	quiet := slices.DeleteFunc(g.connectionsOf(revoked), func(c *connection) bool {
		return c.end == ongoing || c.client.Published() != c.published || !c.client.Open()
	})
	if len(quiet) == 0 {
		return nil
	}
	for _, c := range quiet {
		c.client.Mute()
	}
	pause.For(g.tasks.Done(), drainTime)
	counted = map[*connection]bool{}
	for _, c := range quiet {
		counted[c] = c.client.Open()
	}
	return counted
}

// spans returns when the messages of a disconnected publisher may have arrived. The caller must hold
// sweepMu and mu.
func (p *publisher) spans(counted map[*connection]bool) []span {
	if p.unobserved {
		return []span{{0, ongoing}}
	}
	all := slices.Clone(p.past)
	for _, c := range p.connections {
		s := c.span
		mayHavePublished := c.client.Published() != c.published || (!counted[c] && !c.client.ClosedByClient())
		if mayHavePublished {
			s.end = ongoing
		}
		all = append(all, s)
	}
	return all
}
