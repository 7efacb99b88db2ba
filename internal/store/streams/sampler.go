package streams

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/status"
)

const (
	// samplesPerStep limits the reads between two looks at the stream's state.
	samplesPerStep = 128
	// recordOverheadBytes is what the stream counts for a status besides its subject, header and data.
	recordOverheadBytes = 34
	// electionTimeout outlasts the election of a meta leader, without which the JetStream API refuses requests.
	// A flood waits meanwhile, but not after a failure.
	electionTimeout = 15 * time.Second
)

// strideFor returns how many statuses one sample stands for: 64 at the default limit. A sample of the largest
// status then counts for 0.4% of the limit. A small store of small statuses gives up some of that precision,
// so that it need not read them all.
func strideFor(limit, meanBytes int64) uint64 {
	return uint64(max(1, limit>>24, min(16, limit/1024/meanBytes)))
}

// sampler reads one status of each stride, at a random place so that publishers who take turns are all seen.
//
// It asks the leader, which is this node, because publishers wait for it. A direct get could go to any replica, and
// a busy one replies more slowly than statuses arrive.
type sampler struct {
	reads *nats.Conn
	after uint64 // the end of the last stride
}

// isDone reports whether no whole stride is left up to a sequence.
func (s *sampler) isDone(stride, last uint64) bool { return s.after+stride > last }

// step samples the next strides up to last.
func (s *sampler) step(ctx context.Context, stride, last uint64, visit func(status.ConversationID, sample)) error {
	for i := 0; i < samplesPerStep && !s.isDone(stride, last); i++ {
		seq := s.after + 1 + rand.Uint64N(stride)
		m, err := s.firstFrom(ctx, seq)
		if err != nil {
			return err
		}
		s.after += stride
		if m.Sequence > seq { // it was deleted, and so were all up to m
			s.after = max(s.after, min(m.Sequence-1, last))
		}
		if c, ok := status.ConversationOf(m.Subject); ok && m.Sequence == seq {
			size := int64(len(m.Subject) + len(m.Header) + len(m.Data) + recordOverheadBytes)
			visit(c, sample{seq: seq, stored: m.Time, weight: int64(stride), bytes: size * int64(stride)})
		}
	}
	return nil
}

// firstFrom returns the first status at or after a sequence. Its sequence is 0 if there is none.
func (s *sampler) firstFrom(ctx context.Context, seq uint64) (leader.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	return leader.RetryDuringElection(ctx, readTimeout, func(ctx context.Context) (leader.Message, error) {
		return leader.GetMessage(ctx, s.reads, statusStream, leader.Query{NextOf: ">", Sequence: seq})
	})
}
