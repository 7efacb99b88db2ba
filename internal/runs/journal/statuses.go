package journal

import (
	"cmp"
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Publish sends a status to STATUS. The Ack goes to its reply subject.
func (s *Store) Publish(m *nats.Msg) error { return s.ingest.PublishMsg(m) }

// StatusInfo describes STATUS.
type StatusInfo struct {
	LastSeq uint64
	MaxAge  time.Duration
	Epoch   string // the lasting identity
	// ClientEpoch is the epoch that clients are given with a sequence.
	ClientEpoch string
	// WritesLostAt is the last time that a node found at startup that unsynced writes were lost.
	WritesLostAt time.Time
	// HasQuorum is false if the node that replied may have been replaced as the leader.
	HasQuorum bool
}

// StatusInfo asks the leader of STATUS for its state.
func (s *Store) StatusInfo(ctx context.Context) (StatusInfo, error) {
	var info jetstream.StreamInfo
	if err := api(ctx, s.reads, "INFO."+streamStatus, struct{}{}, &info); err != nil {
		return StatusInfo{}, err
	}
	metadata := info.Config.Metadata
	return StatusInfo{
		LastSeq:      info.State.LastSeq,
		MaxAge:       info.Config.MaxAge,
		Epoch:        history.EpochOf(info.Created, metadata),
		ClientEpoch:  history.CurrentEpoch(info.Created, metadata),
		WritesLostAt: history.WritesLostAt(metadata),
		HasQuorum:    quorum.BacksReply(info.Cluster),
	}, nil
}

// LastStatus returns the sequence of a conversation's last status, or 0.
func (s *Store) LastStatus(ctx context.Context, c status.ConversationID) (uint64, error) {
	m, err := fetch(ctx, s.reads, streamStatus, query{Last: status.ConversationSubjects(c)})
	return m.Seq, err
}

// LastHeader returns a header of the last status on a subject that has it, or "". It need not find
// one that was stored before since.
func (s *Store) LastHeader(ctx context.Context, subject, name string, since time.Time) (value string, err error) {
	last, err := fetch(ctx, s.reads, streamStatus, query{Last: subject})
	if err != nil || last.Seq == 0 {
		return "", err
	}
	header, _ := natsproto.ParseHeader(last.Header) // the server wrote it
	if found := header.Value(name); len(found) > 0 {
		return string(found), nil
	}
	first, err := fetch(ctx, s.reads, streamStatus, query{Since: since, Next: subject})
	if err != nil || first.Seq == 0 {
		return "", err
	}
	err = scan(ctx, s.reads, streamStatus, subject, first.Seq-1, func(seq uint64, h natsproto.Header, _ []byte) bool {
		value = cmp.Or(h.Get(name), value)
		return seq < last.Seq
	})
	return value, err
}

// SelectStatuses returns a selection of the statuses of a conversation's runs, for StatusReader.
func SelectStatuses(c status.ConversationID, f func(seq uint64, h natsproto.Header, data []byte)) *Selection {
	return &Selection{filter: status.ConversationSubjects(c), visit: func(m directget.Message) {
		if m.Header.Get(status.HeaderRun) != "" {
			f(m.Sequence, m.Header, m.Data)
		}
	}}
}

// StatusReader returns a reader of STATUS, whose last sequence is current.
func (s *Store) StatusReader(current uint64) BulkReader {
	return BulkReader{nc: s.reads, stream: streamStatus, current: current, filterOf: func(subject string) string {
		c, _, _ := status.ParseSubject(subject) // any other subject matches no selection
		return status.ConversationSubjects(c)
	}}
}

// MayHaveExpired reports whether retention may have removed a status of the conversation after a
// sequence, on a subject that matters.
func (s *Store) MayHaveExpired(
	ctx context.Context, c status.ConversationID, after uint64, matters func(subject string) bool,
) (bool, error) {
	info, err := s.subjectCounts(ctx, c)
	if err != nil || info.State.FirstSeq > after+1 {
		return true, err
	}
	if history.MayLackAfter(info.Created, info.Config.Metadata, c, after, matters) {
		return true, nil
	}
	for subject := range info.State.Subjects {
		if !isFull(info, subject) || !matters(subject) {
			continue
		}
		if oldest, err := fetch(ctx, s.reads, streamStatus, query{Seq: 1, Next: subject}); err != nil || oldest.Seq > after+1 {
			return true, err
		}
	}
	return false, nil
}

// subjectCounts returns the state of STATUS with the subjects of a conversation.
func (s *Store) subjectCounts(ctx context.Context, c status.ConversationID) (info jetstream.StreamInfo, err error) {
	err = api(ctx, s.reads, "INFO."+streamStatus, map[string]string{"subjects_filter": status.ConversationSubjects(c)}, &info)
	return info, err
}

func isFull(info jetstream.StreamInfo, subject string) bool {
	limit := info.Config.MaxMsgsPerSubject
	return limit > 0 && info.State.Subjects[subject] >= uint64(limit)
}

// FindCategories looks up in STATUS the categories that chunks written by release 0.3 lack.
// They stay unknown if retention has removed the deltas. upTo is the run's last sequence.
func (s *Store) FindCategories(ctx context.Context, k Key, upTo uint64, p text.Parts) error {
	if !p.HasUnknown() {
		return nil
	}
	filter := status.ConversationSubjects(k.Conversation)
	return scan(ctx, s.reads, streamStatus, filter, 0, func(seq uint64, h natsproto.Header, data []byte) bool {
		if h.Get(status.HeaderRun) != status.RunHeaderDelta {
			return seq < upTo
		}
		fields := status.RunFieldsOf(data)
		name, _, _ := fields.Delta()
		if fields.Run == k.Run {
			cat, _ := status.CategoryOf(data)
			p.Identify(name, cat)
		}
		return seq < upTo
	})
}
