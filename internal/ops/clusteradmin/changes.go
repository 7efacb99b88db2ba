package clusteradmin

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	kindChanged       = "changed"
	kindChangedMissed = "changed-missed"
	kindPassOn        = "changed-pass-on"
	kindPassedOn      = "changed-passed-on"
)

// retryInterval is the delay before nodes that did not reply are notified again.
const retryInterval = time.Second

// missedChange is a change for the nodes that its sender cannot reach. The others pass it on.
type missedChange struct {
	Change directory.Change `json:"change"`
	Nodes  []string         `json:"nodes"`
}

// ChangeNotifier forwards access changes to all nodes, because a back end posts each change to
// only one of them. It is safe for concurrent use.
type ChangeNotifier struct {
	peers *peers.Peers

	tasks lifecycle.Group

	mu       sync.Mutex          // guards the fields below
	missed   map[string]struct{} // nodes that did not confirm a change
	retrying bool                // retryMissed is running
}

// NewChangeNotifier returns a notifier that calls onChange for changes posted to other nodes.
// onChange must not block.
func NewChangeNotifier(p *peers.Peers, onChange func(directory.Change)) *ChangeNotifier {
	c := &ChangeNotifier{peers: p, missed: map[string]struct{}{}}
	peers.Handle(p, kindChanged, func(_ context.Context, change directory.Change) (struct{}, error) {
		onChange(change)
		return struct{}{}, nil
	})
	peers.Handle(p, kindChangedMissed, func(_ context.Context, nodes []string) (struct{}, error) {
		if slices.Contains(nodes, p.Self().Name) {
			onChange(directory.Change{}) // an empty change rechecks everything
		}
		return struct{}{}, nil
	})
	peers.Subscribe(p, kindPassOn, func(_ string, m missedChange) {
		if p.Self().Stores { // every node has a route to the data nodes
			p.Tell(kindPassedOn, m)
		}
	})
	peers.Subscribe(p, kindPassedOn, func(_ string, m missedChange) {
		if slices.Contains(m.Nodes, p.Self().Name) {
			onChange(m.Change)
		}
	})
	return c
}

// Broadcast returns when all other nodes have received the change, or after a second. A node that
// does not reply gets it through the others, and rechecks all access when it is reachable again.
func (c *ChangeNotifier) Broadcast(change directory.Change) {
	_, silent := peers.Request[struct{}](c.tasks.Context(), c.peers, kindChanged, change)
	if len(silent) > 0 {
		c.peers.Tell(kindPassOn, missedChange{change, silent})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range silent {
		c.missed[node] = struct{}{}
	}
	if len(silent) > 0 && !c.retrying {
		c.retrying = c.tasks.Go(c.retryMissed) // exits on Stop, or when all nodes have confirmed
	}
}

// WrapWebhook returns a webhook handler that calls handle and, if it accepts the change,
// broadcasts it to all nodes.
func (c *ChangeNotifier) WrapWebhook(handle func(http.Header, []byte) error) func(http.Header, []byte) error {
	return func(h http.Header, body []byte) error {
		if err := handle(h, body); err != nil {
			return err
		}
		change, err := wire.ParseChange(body) // already validated by handle
		c.Broadcast(change)
		return err
	}
}

func (c *ChangeNotifier) retryMissed() {
	for pause.For(c.tasks.Done(), retryInterval) {
		c.mu.Lock()
		targets := slices.Collect(maps.Keys(c.missed))
		clear(c.missed) // a later missed change adds the node again
		c.mu.Unlock()
		_, silent := peers.Request[struct{}](c.tasks.Context(), c.peers, kindChangedMissed, targets)
		c.mu.Lock()
		for _, node := range silent { // only nodes that are still known
			if slices.Contains(targets, node) {
				c.missed[node] = struct{}{}
			}
		}
		if len(c.missed) == 0 {
			c.retrying = false
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
	}
}

// Stop stops retrying. It may be called twice.
func (c *ChangeNotifier) Stop(context.Context) error {
	c.tasks.Stop()
	return nil
}
