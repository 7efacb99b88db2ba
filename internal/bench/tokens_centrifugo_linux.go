package bench

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/worker/textbuffer"
)

// mergeBytes is the default of the Go library's BufferedPart.
const mergeBytes = 1 << 20

// mergedText is a message that waits for the next batch.
type mergedText struct {
	channel int
	payload []byte
	result  chan error
}

// startMergingWorker merges tokens for Centrifugo with the buffer of the Go library. As there, each
// answer has one message in flight.
func (e *env) startMergingWorker(ctx context.Context, s *batchPublisher, opts TokensOptions, interval time.Duration) tokenWorker {
	workerCtx, stop := context.WithCancel(ctx)
	waiting := make(chan mergedText, opts.Runs)
	var pace textbuffer.Pace
	pace.Set(interval)
	var sender sync.WaitGroup
	sender.Go(func() { s.sendMerged(ctx, waiting, workerCtx.Done()) })
	e.onStop(func() { stop(); sender.Wait() })
	return opts.bufferedWorker(func(channel int) (writeFunc, flushFunc) {
		result := make(chan error, 1)
		buffer := textbuffer.New(func(part string, text []byte) error {
			waiting <- mergedText{channel, fmt.Appendf(nil, `{"text":"%s","run":"merged","append":"%s"}`, text, part), result}
			select {
			case err := <-result:
				return err
			case <-workerCtx.Done():
				return workerCtx.Err()
			}
		}, pace.NewSchedule(), mergeBytes)
		return func(token []byte) (int, error) { return buffer.Write(workerCtx, "answer", token) }, buffer.Flush
	})
}

// sendMerged sends whatever is waiting as one batch, until stop is closed.
func (s *batchPublisher) sendMerged(ctx context.Context, waiting <-chan mergedText, stop <-chan struct{}) {
	for {
		var batch []mergedText
		select {
		case first := <-waiting:
			batch = append(batch, first)
		case <-stop:
			return
		}
		for len(waiting) > 0 && len(batch) < maxBatch {
			batch = append(batch, <-waiting)
		}
		var err error
		for _, m := range batch {
			err = cmp.Or(err, s.publish(m.channel, m.payload))
		}
		err = cmp.Or(err, s.flush(ctx))
		for _, m := range batch {
			m.result <- err
		}
	}
}
