//go:build bulk

package fanout_test

import (
	"errors"
	"strings"
	"testing"
)

func TestLookupsAreProportionalToChange(t *testing.T) {
	r := newSweepFixture(t)
	r.watch("status.busy.*")
	r.wantInterval(0, 0)
	for range 3 {
		r.storeMany("busy", quietTopics)
		r.storeMany("elsewhere", 2)
		r.storeMany("busy", 10)
		r.waitDelivered(r.subs[quietTopics])
		r.wantInterval(1, 2)
	}
	r.storeMany("elsewhere", 250) // more than one page
	r.wantInterval(0, 250)
	r.wantInterval(0, 0)
}

func TestBusyStreamIsNotScanned(t *testing.T) {
	r := newSweepFixture(t)
	for range 2 {
		r.storeMany("elsewhere", quietTopics)
		r.wantInterval(quietTopics, 0)
	}
	r.storeMany("elsewhere", 1)
	r.wantInterval(0, 1)

	// Here each sweep alone could afford its reads.
	for i := range 20 {
		r.storeMany("elsewhere", 50)
		r.sweep(1)
		if _, scanned := r.stream.takeWork(); i >= 10 && scanned > 0 {
			t.Errorf("sweep %d scanned %d statuses", i, scanned)
		}
	}
}

func TestLargeStatusesEndScan(t *testing.T) {
	r := newSweepFixture(t)
	for range 100 {
		r.store("elsewhere", "engine", strings.Repeat("x", 30<<10))
	}
	if lookups, scanned := r.interval(); lookups != quietTopics || scanned == 100 {
		t.Errorf("%d lookups and %d scanned statuses", lookups, scanned)
	}
}

func TestOneIntervalRecoversLostStatusAmongQuietTopics(t *testing.T) {
	r := newSweepFixture(t)
	c := r.watch("status.c1.*")
	lost := 0
	lose := func(category string) {
		r.dropLive("status.c1.*", func() { r.store("c1", category, "lost") })
		lost++
	}

	lose("engine")
	r.wantInterval(1, 1)
	c.waitFor(t, lost)

	t.Log("the same conversation continues on another subject")
	lose("engine")
	r.store("c1", "info", "live")
	lost++
	r.waitDelivered(r.subs[quietTopics])
	r.wantInterval(1, 1)
	c.waitFor(t, lost)

	t.Log("another topic receives it")
	other := r.watch("status.c1.tool")
	lose("tool")
	other.waitFor(t, 1)
	r.wantInterval(2, 0)
	c.waitFor(t, lost)

	t.Log("the stream is too busy to scan")
	lose("engine")
	r.storeMany("elsewhere", quietTopics)
	r.interval()
	c.waitFor(t, lost)

	t.Log("the scan fails")
	lose("engine")
	r.stream.rangeErr = errors.New("the stream is away")
	r.interval()
	c.waitFor(t, lost)
}
