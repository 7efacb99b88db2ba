package powercut

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
)

const (
	// The stream is sampled every sampleInterval, and storeDelay after each of the first
	// samplesPerTick writes in between.
	sampleInterval = time.Second
	storeDelay     = time.Millisecond
	samplesPerTick = 16

	annotateTimeout = 5 * time.Second
)

// Observe records a sequence of the stream. Call it before the sequence is sent to a client.
func (g *Guard) Observe(sequence uint64) { g.watermark.raise(sequence) }

// NotifyWrite reports that statuses were sent to the stream. nats-server acknowledges them
// directly to a NATS publisher, so Observe may never be called for them. It does not block.
func (g *Guard) NotifyWrite() {
	pause.Wake(g.writing)
}

// Run keeps the files up to date until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	writing := g.writing
	samples := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			writing = g.writing
			samples = 0
		case <-writing:
			samples++
			if samples == samplesPerTick {
				writing = nil
			}
			pause.For(ctx.Done(), storeDelay)
		}
		g.sample(ctx)
	}
}

func (g *Guard) sample(ctx context.Context) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, ok := g.opts.Stream.Local()
	if !ok || !g.checked {
		return
	}
	g.watermark.advanceTo(s)
	g.keepEpoch(ctx, s)
	if at := history.WritesLostAt(s.Metadata); at.After(g.handledLossAt) {
		g.handledLossAt = at
		g.markerCurrent = false
	}
	if !g.markerCurrent {
		_ = g.writeMarker() // retried with the next sample
	}
}
