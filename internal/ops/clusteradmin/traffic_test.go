package clusteradmin

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTrafficCovers15MinutesOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b := Fleet{samples: new(sampleLog)}, Fleet{samples: new(sampleLog)}
		start := time.Now()
		read := func() (c Counters, connections int) {
			seconds := uint64(time.Since(start).Seconds())
			c.Statuses, c.Refusals, c.Latency = 10*seconds, map[string]uint64{"token": seconds}, []uint64{0, seconds}
			return c, 3
		}
		for _, f := range []*Fleet{&a, &b} {
			go f.SampleTraffic(t.Context().Done(), read)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(time.Hour)
		behind := b.samples.all()
		time.Sleep(sampleInterval)
		sum := sumSamples([][]Sample{a.samples.all(), behind, nil})
		if len(sum) != 180 {
			t.Fatalf("%d samples", len(sum))
		}
		for _, s := range sum[1:] {
			if s.Connections != 6 || s.Published != 20 || s.Refused != 2 || !slices.Equal(s.Latency, []uint64{0, 10}) {
				t.Fatalf("%+v", s)
			}
		}
	})
}
