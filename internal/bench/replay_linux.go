package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

const (
	replayedConversation = "replayed"
	replayUser           = "reader"
	fillerConversations  = 200 // these hold the rest of the stream
)

// Replay measures how reading a long history affects the server's memory and the latency of
// live messages.
func Replay(ctx context.Context, opts ReplayOptions) (report ReplayReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	s, err := e.startStatuswire(ctx, Statuswire, Options{Row: opts.Live, Statuswire: opts.Statuswire})
	if err != nil {
		return report, err
	}
	if err := s.fillStream(ctx, opts); err != nil {
		return report, fmt.Errorf("fill the stream: %w", err)
	}
	live := newTarget(Statuswire, s, opts.Live)
	if err := live.openSockets(ctx, e); err != nil {
		return report, err
	}
	readers := make([]*nats.Conn, opts.Readers)
	for i := range readers {
		if readers[i], err = s.connectAs(replayUser); err != nil {
			return report, err
		}
		e.onStop(readers[i].Close)
	}
	if _, err := live.measure(ctx, opts.Duration); err != nil { // warm-up
		return report, err
	}
	if report.Before, err = s.child.rss(); err != nil {
		return report, err
	}
	for i := range opts.Rounds {
		round, peak, err := measureReplayRound(ctx, live, readers, opts)
		if err != nil {
			return report, err
		}
		report.Rounds = append(report.Rounds, round)
		report.Peak = max(report.Peak, peak)
		e.logf("round %d: p99 %v, with %d replays %v", i+1, round.Quiet.P99, len(round.Replays), round.Reading.P99)
	}
	report.After, err = s.child.rss()
	return report, err
}

// fillStream stores opts.Stream statuses. Those of the replayed conversation are spread evenly
// over the stream and over four categories.
func (s *statuswireServer) fillStream(ctx context.Context, opts ReplayOptions) error {
	all := []directory.Conversation{newConversation(replayedConversation, replayUser)}
	for i := range fillerConversations {
		all = append(all, newConversation("filler"+strconv.Itoa(i), "owner"))
	}
	if err := s.importConversations(ctx, all); err != nil {
		return err
	}
	fillers := all[1:]
	categories := status.DefaultCategories()[:4]
	replayed := 0
	for i := range opts.Stream {
		id := fillers[i%len(fillers)].ID
		category := categories[0]
		number := i
		if i*opts.Replayed >= replayed*opts.Stream && replayed < opts.Replayed {
			id = replayedConversation
			category = categories[replayed%len(categories)]
			number = replayed
			replayed++
		}
		if err := s.publishFiller(ctx, id, category, number); err != nil {
			return err
		}
		if i%100_000 == 0 {
			fmt.Fprintf(s.log, "%d of %d stored\n", i, opts.Stream)
		}
	}
	return s.flush(ctx)
}

// measureReplayRound measures the live latency without and then with the readers. It also returns
// the server's peak memory during the reads.
func measureReplayRound(ctx context.Context, live *target, readers []*nats.Conn, opts ReplayOptions) (round ReplayRound, peak int, err error) {
	measure := func(result *Delivery) error {
		m, err := live.measure(ctx, opts.Duration)
		*result = Delivery{m.P50, m.P99, m.Max, m.Others + m.Stolen}
		return err
	}
	if err := measure(&round.Quiet); err != nil {
		return round, 0, err
	}
	var group errgroup.Group
	var stop atomic.Bool
	durations := make([][]time.Duration, len(readers))
	for i, nc := range readers {
		group.Go(func() error { // reads at least once, and finishes its current read after stop
			for {
				d, err := readHistory(nc, replayedConversation, opts.Replayed)
				durations[i] = append(durations[i], d)
				if err != nil || stop.Load() {
					return err
				}
			}
		})
	}
	peak, err = live.server.process().peakRSS(func() error { return measure(&round.Reading) })
	stop.Store(true)
	err = errors.Join(err, group.Wait())
	round.Replays = slices.Concat(durations...)
	return round, peak, err
}

// readHistory reads a conversation's whole history and returns how long that took. It fails
// unless all total statuses arrive once and in order.
func readHistory(nc *nats.Conn, c status.ConversationID, total int) (time.Duration, error) {
	start := time.Now()
	inbox := nc.NewInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		return 0, err
	}
	defer sub.Unsubscribe()
	if err := nc.PublishRequest(status.EdgeSubject(c, status.EdgeHistory), inbox, fmt.Appendf(nil, `{"limit":%d}`, maxReplayed)); err != nil {
		return 0, err
	}
	var last uint64
	for n := 0; ; n++ {
		m, err := sub.NextMsg(time.Minute)
		if err != nil {
			return 0, fmt.Errorf("after %d of %d statuses: %w", n, total, err)
		}
		if m.Header.Get(status.HeaderSubject) == "" {
			complete := n == total && m.Header.Get(status.HeaderMore) == "" && m.Header.Get(status.HeaderTruncated) == ""
			return time.Since(start), require(complete, "the history ended after %d of %d statuses with %v %s", n, total, m.Header, m.Data)
		}
		_, number, err := parseStatus(m.Data)
		seq, _ := strconv.ParseUint(m.Header.Get(status.HeaderSequence), 10, 64)
		if err != nil || number != n || seq <= last {
			return 0, fmt.Errorf("status %d with sequence %d arrived as number %d after %d: %w", number, seq, n, last, errors.Join(err, errOutOfOrder))
		}
		last = seq
	}
}
