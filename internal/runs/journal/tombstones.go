package journal

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// The subjects of tombstones do not have the conversation as their second token, so that its purges and its
// cutoff spare them.
const tombstonesPrefix = "run.~deleted."

// idsPerMessage keeps a message below 512 KiB.
const idsPerMessage = 20_000

func tombstonesSubject(d *state.Deletion) string {
	return tombstonesPrefix + string(d.Conversation) + "." + strconv.FormatInt(d.At.UnixNano(), 10)
}

// WriteTombstones stores and commits a deletion. After an error the outcome is unknown.
func (s *Store) WriteTombstones(ctx context.Context, d *state.Deletion) error {
	var last uint64
	for ids := range slices.Chunk(d.Runs, idsPerMessage) {
		part := *d
		part.Runs = ids
		data, err := json.Marshal(part)
		if err != nil {
			return err
		}
		if last, err = s.writeMsg(ctx, &nats.Msg{Subject: tombstonesSubject(d), Header: nats.Header{}, Data: data}, last, nil); err != nil {
			return err
		}
	}
	return s.CommitRuns(ctx)
}

// Tombstones visits the stored deletions. A large one comes in several parts.
func (s *Store) Tombstones(ctx context.Context, f func(*state.Deletion)) error {
	return scan(ctx, s.state, streamRuns, tombstonesPrefix+"*.*", 0, func(seq uint64, _ natsproto.Header, data []byte) bool {
		d := new(state.Deletion)
		if err := json.Unmarshal(data, d); err != nil {
			s.log.Warn("skipping an unreadable list of deleted runs", "sequence", seq)
		} else {
			f(d)
		}
		return true
	})
}

// HasTombstones reports whether a deletion of a conversation's runs is stored.
func (s *Store) HasTombstones(ctx context.Context, c status.ConversationID) (bool, error) {
	m, err := fetch(ctx, s.state, streamRuns, query{Last: tombstonesPrefix + string(c) + ".*"})
	return m.Seq != 0, err
}

// RemoveTombstones removes a deletion.
func (s *Store) RemoveTombstones(ctx context.Context, d *state.Deletion) error {
	if _, err := status.ParseConversationID(string(d.Conversation)); err != nil { // it must not be a wildcard
		return nil
	}
	return s.removeSubject(ctx, tombstonesSubject(d))
}
