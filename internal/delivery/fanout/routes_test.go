//go:build integration

package fanout_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
)

func TestRecoversStatusStoredBeforeInterestPropagated(t *testing.T) {
	r := newFixture(t, fanout.Options{CheckEvery: never, Routes: func() []uint64 { return []uint64{1} }})
	for _, subject := range []string{"c1", "c2", "c3", "c4", "c5", "c6"} {
		c := newCollector()
		start := time.Now()
		r.subscribe("status."+subject+".*", "", c)
		r.dropLive("status."+subject+".*", func() { r.store(subject, "engine", "1") })
		if time.Since(start) > 3*time.Second {
			continue // too slow: the initial checks may be over
		}
		c.waitFor(t, 1)
		return
	}
	t.Fatal("the machine is too slow to simulate a loss in time")
}

func TestRecoversStatusStoredWhileRouteWasDown(t *testing.T) {
	t.Parallel()
	var routes atomic.Pointer[[]uint64]
	routes.Store(&[]uint64{}) // no routes yet, so there are no initial checks
	r := newFixture(t, fanout.Options{CheckEvery: never, Routes: func() []uint64 { return *routes.Load() }})
	c := newCollector()
	r.subscribe("status.c1.*", "", c)
	r.store("c1", "engine", "1")
	c.waitFor(t, 1)
	r.dropLive("status.c1.*", func() { r.store("c1", "engine", "2") })
	routes.Store(&[]uint64{1})
	if got := c.waitFor(t, 2); !slices.Equal(got, []uint64{1, 2}) {
		t.Errorf("got %v", got)
	}
}
