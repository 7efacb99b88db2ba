package redirect_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/ops/redirect"
)

// The ids of the services.
const (
	idle = iota
	requests
	plain
	bothAndBuffers
	bothAndDrops
	bothAndHasReturned
)

// node has an outage from its start until endsAfter.
type node struct {
	start     time.Time
	endsAfter time.Duration

	mu           sync.Mutex // guards the fields below
	pages        string
	disconnected []uint64
}

func (n *node) outage() error {
	if time.Since(n.start) < n.endsAfter {
		return errors.New("no quorum")
	}
	return nil
}

func (n *node) services() []redirect.Service {
	count := int64(time.Since(n.start) / time.Second)
	all := []redirect.Service{
		{ID: idle, Published: 7, Buffers: true},
		{ID: requests, Published: 7 + count, Received: count},
		{ID: plain, Published: count, Buffers: true},
		{ID: bothAndBuffers, Published: 2 * count, Received: count, Buffers: true},
		{ID: bothAndDrops, Published: 2 * count, Received: count},
	}
	if count > 2 {
		all = append(all, redirect.Service{ID: bothAndHasReturned, OpenedAt: n.start.Add(2 * time.Second), Published: 2 * count, Received: count, Buffers: true})
	}
	return all
}

func TestWhoIsSentElsewhere(t *testing.T) {
	for _, tt := range []struct {
		name             string
		othersServeAfter time.Duration
		endsAfter        time.Duration
		pages            string
		services         []uint64
	}{
		{"another node serves", 0, time.Hour, "all: true", []uint64{idle, requests, plain, bothAndBuffers, bothAndDrops, bothAndHasReturned}},
		{"no other node is in reach", time.Hour, time.Hour, "all: false", []uint64{requests, plain, bothAndBuffers, bothAndHasReturned}},
		{"a short outage", time.Hour, 20 * time.Second, "all: false", []uint64{requests, bothAndBuffers}},
		{"the balancer has not noticed", 0, 4 * time.Second, "", nil},
		{"others recover first", 30 * time.Second, 35 * time.Second, "all: false", []uint64{requests, plain, bothAndBuffers, bothAndHasReturned}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &node{start: time.Now(), endsAfter: tt.endsAfter}
				r := redirect.Start(redirect.Deps{
					Outage:           n.outage,
					CanStore:         func() bool { return n.outage() == nil },
					IsAnotherServing: func() bool { return time.Since(n.start) >= tt.othersServeAfter },
					ClosePages: func(_ time.Time, all bool) int {
						n.mu.Lock()
						defer n.mu.Unlock()
						n.pages = fmt.Sprint("all: ", all)
						return 1
					},
					Services: n.services,
					Disconnect: func(id uint64) {
						n.mu.Lock()
						defer n.mu.Unlock()
						n.disconnected = append(n.disconnected, id)
					},
					AbortLongPolls: func() {},
					Logger:         slog.New(slog.DiscardHandler),
				})
				time.Sleep(time.Minute)
				if err := r.Stop(t.Context()); err != nil {
					t.Fatal(err)
				}
				slices.Sort(n.disconnected)
				if got := slices.Compact(n.disconnected); n.pages != tt.pages || !slices.Equal(got, tt.services) {
					t.Errorf("got the pages %q and the services %v, want %q and %v", n.pages, got, tt.pages, tt.services)
				}
				if r.IsActive() != (n.outage() != nil) {
					t.Errorf("IsActive is %v", r.IsActive())
				}
			})
		})
	}
}

// The Go publisher retries for 30 s, of which 20 have passed at the first disconnect.
func TestServiceThatComesBackGetsSecondTrySoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var openedAt time.Time
		var disconnects []time.Duration
		r := redirect.Start(redirect.Deps{
			Outage:           func() error { return errors.New("no quorum") },
			CanStore:         func() bool { return false },
			IsAnotherServing: func() bool { return false },
			ClosePages:       func(time.Time, bool) int { return 0 },
			Services: func() []redirect.Service {
				count := int64(time.Since(start) / time.Second)
				return []redirect.Service{{ID: uint64(len(disconnects)), OpenedAt: openedAt, Published: count, Received: count}}
			},
			Disconnect: func(uint64) {
				openedAt = time.Now()
				disconnects = append(disconnects, time.Since(start))
			},
			AbortLongPolls: func() {},
			Logger:         slog.New(slog.DiscardHandler),
		})
		time.Sleep(30 * time.Second)
		if err := r.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if want := []time.Duration{6 * time.Second, 9 * time.Second, 25 * time.Second}; !slices.Equal(disconnects, want) {
			t.Errorf("got disconnects at %v, want %v", disconnects, want)
		}
	})
}
