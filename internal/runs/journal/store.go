// Package journal is the storage of runs, and the only part of them that uses JetStream. The stream
// STATUS has their statuses for as long as its retention allows. The stream RUNS has:
//
//	run.<c>.<run>.state                a state.Record, replaced by compare-and-set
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
	checkPurge           func(filter string) error
	log                  *slog.Logger
	cutoffs              cutoff.Lookup // may be nil
}

// New returns a Store that writes STATUS with ingest, reads it with reads, and uses state for RUNS. It
// sends no purge or rollup while checkPurge returns an error.
func New(ingest, reads, state *nats.Conn, checkPurge func(filter string) error, log *slog.Logger) *Store {
	return &Store{ingest: ingest, reads: reads, state: state, checkPurge: checkPurge, log: log}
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

// PurgeText deletes one generation of a run's chunks.
func (s *Store) PurgeText(ctx context.Context, k Key, generation string) error {
	return s.purge(ctx, k.subject(textKind(generation)))
}

// PurgeRun deletes a run.
func (s *Store) PurgeRun(ctx context.Context, k Key) error {
	return s.purge(ctx, k.subject("*"))
}

// CheckConversationPurge returns the error with which PurgeConversation would be refused now.
func (s *Store) CheckConversationPurge(c status.ConversationID) error {
	return s.checkPurge(subjectsOf(c, "*"))
}

// PurgeConversation deletes the runs of a conversation.
func (s *Store) PurgeConversation(ctx context.Context, c status.ConversationID) error {
	return s.purge(ctx, subjectsOf(c, "*"))
}
