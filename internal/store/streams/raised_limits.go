package streams

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/history"
)

// Readers infer from the stream's limits what it may have removed. When the limits change, the metadata has to
// tell them.

// maxRaisedMarks keeps the metadata, which every history reads, well below nats-server's limit of 128 KiB.
const maxRaisedMarks = 256

// keepEvidence returns the stream's metadata for an update to the next limits.
func keepEvidence(current *jetstream.StreamInfo, next Retention, marks map[string]history.TruncationMark) map[string]string {
	metadata := map[string]string{}
	maps.Copy(metadata, current.Config.Metadata)
	if limitsOf(current.Config) != next && current.State.FirstSeq > 1 {
		history.NoteEarlyRemoval(metadata, time.Now())
	}
	if len(marks) > 0 {
		history.AddTruncationMarks(metadata, current.Created, current.State.FirstSeq, marks)
	}
	return metadata
}

// marksOfFullSubjects returns marks for the subjects at the stream's limit: of too many, those that have lost
// the newest statuses.
func marksOfFullSubjects(ctx context.Context, js jetstream.JetStream, reads *nats.Conn, config jetstream.StreamConfig) (map[string]history.TruncationMark, error) {
	counts, err := countSubjects(ctx, js, config.Name)
	if err != nil {
		return nil, err
	}
	marks := map[string]history.TruncationMark{}
	for subject, n := range counts.Subjects {
		if n < uint64(config.MaxMsgsPerSubject) {
			continue
		}
		err := retry(ctx, func(ctx context.Context) error {
			oldest, err := firstFrom(ctx, reads, subject, 1)
			marks[subject] = history.TruncationMark{Oldest: oldest.Sequence, Time: oldest.Time}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	newestFirst := slices.SortedFunc(maps.Keys(marks), func(a, b string) int { return cmp.Compare(marks[b].Oldest, marks[a].Oldest) })
	for _, subject := range newestFirst[min(len(marks), maxRaisedMarks):] {
		delete(marks, subject)
	}
	return marks, nil
}

// countSubjects returns the stream's state with all its subjects. A million of them take seconds.
func countSubjects(ctx context.Context, js jetstream.JetStream, name string) (jetstream.StreamState, error) {
	var stream jetstream.Stream
	err := retry(ctx, func(ctx context.Context) (err error) {
		stream, err = js.Stream(ctx, name)
		return err
	})
	if err != nil {
		return jetstream.StreamState{}, err
	}
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(">"))
	if err != nil {
		return jetstream.StreamState{}, err
	}
	return info.State, nil
}

// firstFrom returns the first status of a subject at or after a sequence. Its sequence is 0 if there is none.
func firstFrom(ctx context.Context, reads *nats.Conn, subject string, seq uint64) (first directget.Message, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	_, err = directget.Get(ctx, reads, statusStream, directget.Request{Seq: seq, NextFor: subject}, func(m directget.Message) { first = m })
	return first, err
}
