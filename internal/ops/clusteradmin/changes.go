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
)

// againAfter is the pause before those are told again that have not answered.
const retryInterval = time.Second

// Changes has all nodes hear a change of access that one was told of: a back end posts it
// once, to whichever node it reaches. Safe for concurrent use.
type ChangeNotifier struct {
	peers *peers.Peers

	tasks lifecycle.Group

	mu       sync.Mutex          // guards what follows
	missed   map[string]struct{} // nodes that were silent when there was a change
	retrying bool                // tellAgain runs
}

// NewChanges has take called for what other nodes are told. It must not wait.
func NewChangeNotifier(p *peers.Peers, onChange func(directory.Change)) *ChangeNotifier {
	c := &ChangeNotifier{peers: p, missed: map[string]struct{}{}}
	peers.Handle(p, kindChanged, func(_ context.Context, change directory.Change) (struct{}, error) {
		onChange(change)
		return struct{}{}, nil
	})
	peers.Handle(p, kindChangedMissed, func(_ context.Context, nodes []string) (struct{}, error) {
		if slices.Contains(nodes, p.Self().Name) {
			onChange(directory.Change{}) // whatever it was
		}
		return struct{}{}, nil
	})
	return c
}

// Tell returns when all other nodes have heard the change, or after a second. One that is
// silent looks at everything again when it is back.
func (c *ChangeNotifier) Broadcast(change directory.Change) {
	_, silent := peers.Request[struct{}](c.tasks.Context(), c.peers, kindChanged, change)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range silent {
		c.missed[node] = struct{}{}
	}
	if len(silent) > 0 && !c.retrying {
		c.retrying = c.tasks.Go(c.retryMissed) // ends with Stop, or when nobody has missed anything
	}
}

// Posted takes in a change that was posted as hear does, and has all nodes hear it.
func (c *ChangeNotifier) WrapWebhook(handle func(http.Header, []byte) error) func(http.Header, []byte) error {
	return func(h http.Header, body []byte) error {
		if err := handle(h, body); err != nil {
			return err
		}
		change, err := wire.ParseChange(body) // as it was believed
		c.Broadcast(change)
		return err
	}
}

func (c *ChangeNotifier) retryMissed() {
	for pause.For(c.tasks.Done(), retryInterval) {
		c.mu.Lock()
		targets := slices.Collect(maps.Keys(c.missed))
		clear(c.missed) // who misses a change from now on is told of it once more
		c.mu.Unlock()
		_, silent := peers.Request[struct{}](c.tasks.Context(), c.peers, kindChangedMissed, targets)
		c.mu.Lock()
		for _, node := range silent { // those that are known still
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

// Stop ends it. Stopping twice is fine.
func (c *ChangeNotifier) Stop(context.Context) error {
	c.tasks.Stop()
	return nil
}
