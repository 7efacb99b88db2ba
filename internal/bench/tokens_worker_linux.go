package bench

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

// tokenWorker writes count tokens, numbered from first, to each of its runs, and waits until the
// server has accepted them. The runs take turns, so that the load is even.
type tokenWorker func(ctx context.Context, first, count int) error

// startTokenWorker starts one run in each conversation, unless s is Centrifugo.
func (e *env) startTokenWorker(ctx context.Context, s server, via string, opts TokensOptions) (tokenWorker, error) {
	switch via {
	case viaBufferedPart:
		return e.startGoWorker(ctx, cluster{s.(*statuswireServer)}, "go", opts)
	case viaNPM:
		write, _, err := e.startNPMWorker(ctx, cluster{s.(*statuswireServer)}, "npm", opts)
		return write, err
	case viaNATS:
		for i := range opts.Runs {
			if err := s.(*statuswireServer).startRun(ctx, i, "raw"); err != nil {
				return nil, err
			}
		}
	}
	return func(ctx context.Context, first, count int) error {
		schedule := opts.schedule(count)
		if b, ok := s.(*batchPublisher); ok {
			schedule.BeforeWait = func() error { return b.beforeWait(ctx) }
		}
		err := schedule.Run(ctx, func(i int, _ time.Time) error {
			return s.publish(i, fmt.Appendf(nil, `{"text":"%s","run":"raw","append":"answer"}`, appendToken(nil, first+i/opts.Runs)))
		})
		return cmp.Or(err, s.flush(ctx))
	}, nil
}

func (o TokensOptions) schedule(count int) loadtest.Schedule {
	return loadtest.Schedule{Count: count * o.Runs, Rate: o.Rate * o.Runs}
}

// startGoWorker writes through the Go library. The runs of a node share one connection.
func (e *env) startGoWorker(ctx context.Context, nodes cluster, id string, opts TokensOptions) (_ tokenWorker, err error) {
	ctx, cancel := context.WithCancel(ctx)
	e.onStop(cancel)
	publishers := make([]*broadcaster.Publisher, len(nodes))
	for i := 0; i < len(nodes) && err == nil; i++ {
		publishers[i], err = broadcaster.NewPublisher(nodes[i].nc, broadcaster.PublisherOptions{})
	}
	runs := make([]*broadcaster.Run, opts.Runs)
	for i := 0; i < len(runs) && err == nil; i++ {
		runs[i], err = publishers[i%len(nodes)].StartRun(ctx, status.ConversationID(conversationOf(i)), id, broadcaster.RunOptions{})
	}
	return opts.bufferedWorker(func(i int) (writeFunc, flushFunc) { return runs[i].BufferedPart("answer").Write, runs[i].Flush }), err
}

type (
	writeFunc func([]byte) (int, error)
	flushFunc func(context.Context) error
)

// bufferedWorker writes to the buffer of each run from its own goroutine.
func (o TokensOptions) bufferedWorker(bufferOf func(run int) (writeFunc, flushFunc)) tokenWorker {
	return func(ctx context.Context, first, count int) error {
		writers, ctx := errgroup.WithContext(ctx)
		due := make([]chan int, o.Runs)
		for i := range due {
			// Allocating room for a whole long trial would delay the schedule, and so count as latency.
			due[i] = make(chan int, o.Rate)
			writers.Go(func() error {
				write, flush := bufferOf(i)
				token := make([]byte, 0, 8)
				for number := range due[i] {
					if _, err := write(appendToken(token, number)); err != nil {
						return err
					}
				}
				return flush(ctx)
			})
		}
		err := o.schedule(count).Run(ctx, func(i int, _ time.Time) error {
			select {
			case due[i%o.Runs] <- first + i/o.Runs:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		for _, numbers := range due {
			close(numbers)
		}
		return cmp.Or(writers.Wait(), err)
	}
}

//go:embed tokens_worker.mjs
var npmWorkerScript string

// startNPMWorker writes all runs from one process, with one publisher per node.
func (e *env) startNPMWorker(ctx context.Context, nodes cluster, id string, opts TokensOptions) (tokenWorker, *process, error) {
	module, pathErr := filepath.Abs(opts.NPM)
	token, err := keys.ReadToken(keys.Dir(nodes[0].dir), "service")
	if err := cmp.Or(pathErr, err); err != nil {
		return nil, nil, err
	}
	node, err := e.start("node", "--input-type=module", "--eval", npmWorkerScript)
	if err != nil {
		return nil, nil, err
	}
	call := func(ctx context.Context, request any) error {
		defer context.AfterFunc(ctx, node.stop)()
		if err := json.NewEncoder(node.stdin).Encode(request); err != nil {
			return err
		}
		_, err := node.line()
		return cmp.Or(ctx.Err(), err)
	}
	ids := make([]string, opts.Runs)
	for i := range ids {
		ids[i] = conversationOf(i)
	}
	var urls []string
	for _, s := range nodes {
		urls = append(urls, s.endpoints.HTTP)
	}
	err = call(ctx, map[string]any{"module": module, "id": id, "urls": urls, "token": token, "conversations": ids, "rate": opts.Rate})
	return func(ctx context.Context, first, count int) error { return call(ctx, []int{first, count}) }, node, err
}
