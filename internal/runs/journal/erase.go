package journal

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/status"
)

// The errors of nats-server 2.15.3 for a message that is already gone.
const (
	errCodeSequenceNotFound jetstream.ErrorCode = 10043
	errCodeDeleteFailed     jetstream.ErrorCode = 10057
)

// FindStatuses returns the sequences of a conversation's statuses, within the spans, that name one of the
// runs, and a mark for each full subject that has one of them.
func (s *Store) FindStatuses(
	ctx context.Context, c status.ConversationID, runs map[string]bool, spans state.Spans,
) (found []uint64, full map[string]history.TruncationMark, err error) {
	subjects := map[string]bool{}
	for _, span := range spans {
		err = scanSpan(ctx, s.reads, streamStatus, status.ConversationSubjects(c), span, func(m directget.Message) bool {
			if runs[status.RunFieldsOf(m.Data).Run] {
				found = append(found, m.Sequence)
				subjects[m.Subject] = true
			}
			return true
		})
		if err != nil {
			return nil, nil, err
		}
	}
	full, err = s.marksOfFull(ctx, c, subjects)
	return found, full, err
}

// marksOfFull returns a mark for each of the subjects that is at its limit.
func (s *Store) marksOfFull(ctx context.Context, c status.ConversationID, subjects map[string]bool) (map[string]history.TruncationMark, error) {
	info, err := s.subjectCounts(ctx, c)
	if err != nil {
		return nil, err
	}
	full := map[string]history.TruncationMark{}
	for subject := range subjects {
		if !isFull(info, subject) {
			continue
		}
		oldest, err := fetch(ctx, s.reads, streamStatus, query{Seq: 1, Next: subject})
		if err != nil {
			return nil, err
		}
		full[subject] = history.TruncationMark{Oldest: oldest.Seq, Time: oldest.Time}
	}
	return full, nil
}

// FindLeftovers returns the sequences, up to last, of a conversation's statuses that name one of the
// deleted runs. The events that report the deletions are not among them.
func (s *Store) FindLeftovers(
	ctx context.Context, c status.ConversationID, runs map[string]bool, last uint64,
) (found []uint64, err error) {
	err = scan(ctx, s.reads, streamStatus, status.ConversationSubjects(c), 0, func(seq uint64, h natsproto.Header, data []byte) bool {
		if seq <= last && runs[status.RunFieldsOf(data).Run] && !reportsDeletion(h, data) {
			found = append(found, seq)
		}
		return seq < last
	})
	return found, err
}

func reportsDeletion(h natsproto.Header, data []byte) bool {
	var event struct{ Metadata state.Event }
	if h.Get(status.HeaderRun) != status.RunHeaderEvent {
		return false
	}
	return json.Unmarshal(data, &event) == nil && event.Metadata.Kind == state.EventDeleted
}

// MarkTruncated stores marks, by subject, in the metadata of STATUS. Calls must not overlap.
func MarkTruncated(ctx context.Context, manager *nats.Conn, marks map[string]history.TruncationMark) error {
	js, err := jetstream.New(manager)
	if err != nil {
		return err
	}
	return streams.UpdateMetadata(ctx, js, streamStatus, func(info *jetstream.StreamInfo) bool {
		history.AddTruncationMarks(info.Config.Metadata, info.Created, info.State.FirstSeq, marks)
		return true
	})
}

// DeleteStatuses removes statuses of a conversation from STATUS, without overwriting them on disk.
// Only the last request makes the nodes drop the conversation from their replay caches.
func (s *Store) DeleteStatuses(ctx context.Context, manager *nats.Conn, c status.ConversationID, sequences []uint64) error {
	if len(sequences) == 0 {
		return nil
	}
	last := len(sequences) - 1
	err := InParallel(sequences[:last], func(seq uint64) error {
		return s.deleteStatus(ctx, manager, seq, history.DeletionContinues)
	})
	if err != nil {
		return err
	}
	return s.deleteStatus(ctx, manager, sequences[last], status.ConversationSubjects(c))
}

func (s *Store) deleteStatus(ctx context.Context, manager *nats.Conn, seq uint64, scope string) error {
	_, err := leader.RequestMsg(ctx, manager, &nats.Msg{
		Subject: "$JS.API.STREAM.MSG.DELETE." + streamStatus,
		Header:  nats.Header{history.HeaderDeletionScope: {scope}},
		Data:    fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, seq),
	})
	if hasCode(err, errCodeSequenceNotFound) || hasCode(err, errCodeDeleteFailed) {
		if m, getErr := fetch(ctx, s.reads, streamStatus, query{Seq: seq}); getErr == nil && m.Seq == 0 {
			return nil
		}
	}
	return err
}

// PublishAndWait stores a status with a message id, and returns its sequence.
func (s *Store) PublishAndWait(ctx context.Context, m *nats.Msg) (uint64, error) {
	reply, err := leader.RequestMsg(ctx, s.ingest, m)
	return ParseAck(reply).Seq, err
}
