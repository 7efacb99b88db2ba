package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// RunCluster measures one node, and a cluster on the same machine, in turn. Everything
// that it starts has ended when it returns.
func RunCluster(ctx context.Context, opts ClusterOptions) (_ ClusterReport, err error) {
	report := ClusterReport{Options: opts}
	if err := opts.Validate(); err != nil {
		return report, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)
	one, err := startNodes(ctx, opts, filepath.Join(dir, "one"), 1)
	if err != nil {
		return report, fmt.Errorf("one node: %w", err)
	}
	defer one.close()
	all, err := startNodes(ctx, opts, filepath.Join(dir, "all"), opts.Nodes)
	if err != nil {
		return report, fmt.Errorf("%d nodes: %w", opts.Nodes, err)
	}
	defer all.close()
	for range opts.Rounds {
		for _, measured := range []struct {
			nodes  nodes
			rounds *[]ClusterRound
		}{{one, &report.One}, {all, &report.Cluster}} {
			round, err := measured.nodes.measure(ctx, opts)
			if err != nil {
				return report, fmt.Errorf("%d nodes: %w", len(measured.nodes), err)
			}
			*measured.rounds = append(*measured.rounds, round)
		}
	}
	return report, nil
}

// measure has the first node take statuses, each alone on its way, that browsers of all
// nodes hear; and then as many as it acknowledges.
func (n nodes) measure(ctx context.Context, opts ClusterOptions) (round ClusterRound, err error) {
	if round.Same, round.Other, err = n.deliveries(ctx, opts); err != nil {
		return round, err
	}
	for _, outstanding := range opts.Outstanding {
		rate, err := n.acknowledged(ctx, opts.Duration, outstanding)
		if err != nil {
			return round, err
		}
		round.Rates = append(round.Rates, rate)
	}
	return round, nil
}

// deliveries are the times to the browser of the first node, and to those of the others.
func (n nodes) deliveries(ctx context.Context, opts ClusterOptions) (same, other Percentiles, err error) {
	count := int(opts.Duration.Seconds() * float64(opts.Rate))
	began := time.Now()
	sent := make([]atomic.Int64, count) // since began
	arrived := make([]chan time.Duration, len(n))
	for i, node := range n {
		arrived[i] = make(chan time.Duration, 2*count) // a browser may get one twice
		nc, err := node.browser()
		if err != nil {
			return same, other, err
		}
		defer nc.Close()
		if _, err = nc.Subscribe(subjectOf(0), func(m *nats.Msg) {
			var s struct {
				Metadata struct{ Number int }
			}
			if json.Unmarshal(m.Data, &s) == nil && len(arrived[i]) < cap(arrived[i]) {
				arrived[i] <- time.Since(began) - time.Duration(sent[s.Metadata.Number].Load())
			}
		}); err != nil {
			return same, other, err
		}
		if err := nc.FlushTimeout(requestTimeout); err != nil {
			return same, other, err
		}
	}
	if err := sleep(ctx, settleCluster); err != nil { // the nodes tell each other who listens
		return same, other, err
	}
	tick := time.NewTicker(time.Second / time.Duration(opts.Rate))
	defer tick.Stop()
	for i := range count {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return same, other, ctx.Err()
		}
		sent[i].Store(int64(time.Since(began)))
		if err := n[0].publishOn(subjectOf(0), fmt.Appendf(nil, `{"text":"lone","metadata":{"Number":%d}}`, i)); err != nil {
			return same, other, err
		}
	}
	var took [2][]time.Duration // on the same node, on others
	for i := range n {
		for range count {
			select {
			case d := <-arrived[i]:
				took[min(i, 1)] = append(took[min(i, 1)], d)
			case <-time.After(requestTimeout):
				return same, other, fmt.Errorf("a client of node %d received only %d of %d statuses", i+1, len(took[min(i, 1)])%count, count)
			}
		}
	}
	return percentilesOf(took[0]), percentilesOf(took[1]), nil
}

// settleCluster is more than nodes need to tell each other of a subscription.
const settleCluster = 500 * time.Millisecond

func percentilesOf(took []time.Duration) Percentiles {
	if len(took) == 0 {
		return Percentiles{}
	}
	slices.Sort(took)
	return Percentiles{P50: took[len(took)/2], P99: took[len(took)*99/100]}
}

// acknowledged is how many statuses a second the stream acknowledges to one publisher of
// the first node that has so many on their way.
func (n nodes) acknowledged(ctx context.Context, d time.Duration, outstanding int) (rate float64, err error) {
	failed := make(chan error, 1)
	js, err := jetstream.New(n[0].nc, jetstream.WithPublishAsyncMaxPending(outstanding),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) {
			select {
			case failed <- err:
			default: // one is enough
			}
		}))
	if err != nil {
		return 0, err
	}
	payload := []byte(`{"text":"one of many","timestamp":"2024-01-19T12:00:00Z"}`)
	published := 0
	began := time.Now()
	for ; time.Since(began) < d && ctx.Err() == nil; published++ {
		if outstanding == 1 {
			_, err = js.Publish(ctx, subjectOf(1), payload)
		} else {
			_, err = js.PublishAsync(subjectOf(1), payload, jetstream.WithStallWait(requestTimeout))
		}
		if err != nil {
			return 0, err
		}
	}
	select {
	case <-js.PublishAsyncComplete():
	case err := <-failed:
		return 0, fmt.Errorf("a status was not acknowledged: %w", err)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	took := time.Since(began)
	select {
	case err := <-failed:
		return 0, fmt.Errorf("a status was not acknowledged: %w", err)
	default:
		return float64(published) / took.Seconds(), nil
	}
}

// browser connects as one of the node does.
func (s *statuswireServer) browser() (*nats.Conn, error) {
	tokens, err := s.tokens([]string{clusterUser})
	if err != nil {
		return nil, err
	}
	return nats.Connect(s.endpoints.WS, nats.Token(tokens[clusterUser]), nats.NoReconnect(), nats.Timeout(requestTimeout))
}

const clusterUser = "reader"

// makeClusterConversations makes one for lone statuses, and one for many.
func (s *statuswireServer) makeClusterConversations(ctx context.Context) error {
	var all []directory.Conversation
	for i := range 2 {
		all = append(all, directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: clusterUser})
	}
	return errors.Join(ctx.Err(), s.importConversations(ctx, all))
}
