package fanout_test

import (
	"fmt"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
)

// batchCollector is a collector that accepts batches. Its first Deliver blocks until release is
// closed.
type batchCollector struct {
	*collector
	once       sync.Once
	blocked    chan struct{}
	release    chan struct{}
	batchSizes []int // written only by the single shard
}

func newBatchCollector() *batchCollector {
	return &batchCollector{collector: newCollector(), blocked: make(chan struct{}), release: make(chan struct{})}
}

func (r *batchCollector) Deliver(m *fanout.Message, s *fanout.Subscription) {
	r.once.Do(func() { close(r.blocked); <-r.release })
	r.collector.Deliver(m, s)
}

func (r *batchCollector) DeliverBatch(batch *fanout.Batch, s *fanout.Subscription) {
	r.batchSizes = append(r.batchSizes, len(batch.Messages))
	text := batch.Encoded("1", 0, func(dst []byte, m *fanout.Message, _ string, _ uint8) []byte {
		return append(append(dst, m.Data...), '\n')
	})
	if got := strings.Count(string(text), "\n"); got != len(batch.Messages) {
		panic(fmt.Sprintf("%d of %d messages encoded", got, len(batch.Messages)))
	}
	for _, m := range batch.Messages {
		r.collector.Deliver(m, s)
	}
}
