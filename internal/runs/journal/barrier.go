package journal

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// LastSequence returns the last sequence of STATUS, after everything that was published before.
func (s *Store) LastSequence(ctx context.Context) (uint64, error) {
	return barrier(ctx, s.ingest, status.IngestSubject("_", "_"))
}

// AwaitEarlierWrites returns the state of STATUS once it has stored everything that earlier
// owners sent, and the last sequence of RUNS.
func (s *Store) AwaitEarlierWrites(ctx context.Context) (info StatusInfo, runsSeq uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// A write to RUNS that is even later makes a compare-and-set fail.
	if runsSeq, err = barrier(ctx, s.state, Key{"_", "_"}.subject(kindState)); err != nil {
		return info, 0, err
	}
	want, err := s.LastSequence(ctx)
	for err == nil {
		info, err = s.StatusInfo(ctx)
		isCurrent := info.HasQuorum && info.LastSeq >= want
		if err != nil || isCurrent {
			break
		}
		pause.For(ctx.Done(), retryInterval/10)
		var seq uint64
		seq, err = s.LastSequence(ctx)
		want = min(want, seq)
	}
	return info, runsSeq, err
}

// Probe calls onProgress for each interval in which STATUS has grown, until it has stored everything
// sent earlier, or ctx ends. A barrier marks that point, so later statuses cannot hide a loss.
func (s *Store) Probe(ctx context.Context, interval time.Duration, onProgress func()) error {
	m := barrierMessage(status.IngestSubject("_", "_"))
	m.Reply = s.ingest.NewInbox()
	replies, err := s.ingest.SubscribeSync(m.Reply)
	if err != nil {
		return err
	}
	defer replies.Unsubscribe()
	end := uint64(math.MaxUint64) // unknown until a barrier has a reply
	previous := uint64(math.MaxUint64)
	for {
		info, err := s.StatusInfo(ctx)
		if err != nil || info.LastSeq >= end {
			return err
		}
		if info.LastSeq > previous {
			onProgress()
		}
		previous = info.LastSeq
		// A barrier can be lost too, so each round sends one.
		if err := s.ingest.PublishMsg(m); err != nil {
			return err
		}
		if !pause.For(ctx.Done(), interval) {
			return nil
		}
		if reply, err := replies.NextMsg(0); err == nil {
			if seq, err := parseBarrier(reply.Data); err == nil {
				end = min(end, seq)
			}
		}
	}
}

// barrier returns the last sequence that a stream has accepted, after all that was sent to it
// before. It publishes a message that fails a precondition, and the rejection names the sequence.
// It repeats the message often, to notice a new leader soon, and accepts a late reply to any copy.
func barrier(ctx context.Context, nc *nats.Conn, subject string) (uint64, error) {
	m := barrierMessage(subject)
	m.Reply = nc.NewInbox()
	replies, err := nc.SubscribeSync(m.Reply)
	if err != nil {
		return 0, err
	}
	defer replies.Unsubscribe()
	return leader.RetryDuringElection(ctx, retryInterval, func(ctx context.Context) (uint64, error) {
		if err := nc.PublishMsg(m); err != nil {
			return 0, err
		}
		reply, err := replies.NextMsgWithContext(ctx)
		if err != nil {
			return 0, err
		}
		return parseBarrier(reply.Data)
	})
}

func barrierMessage(subject string) *nats.Msg {
	unreachable := strconv.FormatUint(1<<62, 10)
	return &nats.Msg{Subject: subject, Header: nats.Header{jetstream.ExpectedLastSeqHeader: {unreachable}}}
}

func parseBarrier(reply []byte) (seq uint64, err error) {
	statusErr := cmp.Or(ParseAck(reply).Error, status.ErrInternal)
	if _, err := fmt.Sscanf(statusErr.Description, "wrong last sequence: %d", &seq); err != nil {
		return 0, statusErr
	}
	return seq, nil
}
