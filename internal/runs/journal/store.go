// Package journal is the storage of runs, and the only part of them that uses JetStream. The stream
// STATUS has their statuses for as long as its retention allows. The stream RUNS has:
//
//	run.<c>.<run>.state                a state.Record, added by compare-and-set; the last one counts
//	run.<c>.<run>.text[-<generation>]  the run's text.Chunk messages
//	run.~deleted.<c>.<time>            a state.Deletion
//	run.~.~.journal                    recent deltas of all runs, until their chunks have them
//	run.~.~.watermark                  the sequence of STATUS up to which the records are complete
//	run.~.~.bookmark                   the position in an external stream
//
// The package keeps nothing in memory. Package runs decides what is written, and in which order.
package journal

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

const (
	requestTimeout = 10 * time.Second
	retryInterval  = 100 * time.Millisecond
	// writeTimeout limits one try of a write.
	writeTimeout = 3 * time.Second
	// workers is how many runs are read or saved at a time.
	workers = 16
	// waiters is how many items are in progress at a time if each waits for a commit.
	waiters = 256
)

const (
	streamStatus = "STATUS"
	streamRuns   = "RUNS"

	kindState = "state"
	kindText  = "text"
)

// ErrUnavailable is the reply if storage has failed, or the outcome of a write is unknown.
var ErrUnavailable = status.ErrUnavailable.Withf("runs are not available at the moment: retry, and publish with the same id")

// Store reads and writes the two streams. It is safe for concurrent use.
type Store struct {
	ingest, reads, state *nats.Conn
	disk                 Disk
	log                  *slog.Logger
	cutoffs              cutoff.Lookup // may be nil
	// However many callers remove messages, other requests wait behind few of theirs.
	removals, listings *semaphore.Weighted
}

// New returns a Store that writes STATUS with ingest, reads it with reads, and uses state for RUNS.
func New(ingest, reads, state *nats.Conn, disk Disk, log *slog.Logger) *Store {
	return &Store{
		ingest:   ingest,
		reads:    reads,
		state:    state,
		disk:     disk,
		log:      log,
		removals: semaphore.NewWeighted(workers),
		listings: semaphore.NewWeighted(workers),
	}
}

// Key identifies a run.
type Key struct {
	Conversation status.ConversationID
	Run          string
}

func keyOf(rec *state.Record) Key { return Key{rec.Conversation, rec.ID} }

func (k Key) subject(kind string) string {
	return "run." + string(k.Conversation) + "." + status.SafeToken(k.Run) + "." + kind
}

// subjectsOf returns the filter for one kind of message, or "*", of all runs in a conversation,
// which may also be "*".
func subjectsOf(c status.ConversationID, kind string) string {
	return "run." + string(c) + ".*." + kind
}

// textKind returns the last token of the subject of a run's chunks.
func textKind(generation string) string { return strings.TrimSuffix(kindText+"-"+generation, "-") }

// CheckConversationPurge returns the error with which PurgeConversation would be refused now.
func (s *Store) CheckConversationPurge(c status.ConversationID) error {
	return s.disk.CheckPurge(subjectsOf(c, "*"))
}

// PurgeConversation deletes the runs of a conversation.
func (s *Store) PurgeConversation(ctx context.Context, c status.ConversationID) error {
	if err := s.CheckConversationPurge(c); err != nil {
		return err
	}
	err := api(ctx, s.state, "PURGE."+streamRuns, jetstream.StreamPurgeRequest{Subject: subjectsOf(c, "*")}, nil)
	if hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return nil
	}
	return err
}
