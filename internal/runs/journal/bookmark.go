package journal

import (
	"context"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// BookmarkSubject has the position in an external stream. It is in RUNS because a backup reads that stream
// first, and a restore keeps it closed while it replaces STATUS.
const BookmarkSubject = "run.~.~.bookmark"

const (
	headerRestore = "Status-Restore"
	// recentSequences bounds RecentHeaders.
	recentSequences = 1 << 19
)

// LoadBookmark returns the bookmark after all earlier writes. It fails while a restore has closed RUNS.
func (s *Store) LoadBookmark(ctx context.Context) (ingest.Bookmark, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := barrier(ctx, s.state, Key{"_", "_"}.subject(kindState)); err != nil {
		return ingest.Bookmark{}, err
	}
	m, err := fetch(ctx, s.state, streamRuns, query{Last: BookmarkSubject})
	header, _ := natsproto.ParseHeader(m.Header) // the server wrote it
	return ingest.Bookmark{Data: m.Data, Seq: m.Seq, Restore: string(header.Value(headerRestore))}, err
}

// SaveBookmark adds a bookmark if the sequence of the last one is still last.
// After an error the outcome is unknown. It does not retry, because a restore may intervene.
func (s *Store) SaveBookmark(ctx context.Context, last uint64, data []byte) (seq uint64, err error) {
	m := &nats.Msg{Subject: BookmarkSubject, Data: data, Header: nats.Header{}}
	m.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(last, 10))
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	reply, err := s.state.RequestMsgWithContext(ctx, m)
	if err != nil {
		return 0, err
	}
	ack := ParseAck(reply.Data)
	if ack.Error != nil {
		return 0, ack.Error
	}
	return ack.Seq, nil
}

// RemoveBookmarksBefore deletes the bookmarks that a committed one has replaced. It spares the last one,
// which may be from a restore.
func (s *Store) RemoveBookmarksBefore(ctx context.Context, committed uint64) error {
	all, err := s.sequencesOf(ctx, BookmarkSubject)
	if err != nil || len(all) == 0 {
		return err
	}
	replaced := slices.DeleteFunc(all[:len(all)-1], func(seq uint64) bool { return seq >= committed })
	return s.Remove(ctx, replaced...)
}

// bookmarkForBackup returns the bookmark, or a message without a sequence.
func (s *Store) bookmarkForBackup(ctx context.Context) (snapshot.Message, error) {
	m, err := fetch(ctx, s.state, streamRuns, query{Last: BookmarkSubject})
	return snapshot.Message{Subject: BookmarkSubject, Sequence: m.Seq, Time: m.Time, Data: m.Data}, err
}

// newRestoreHeader returns the header block of a restored bookmark.
func newRestoreHeader() []byte {
	return natsproto.AppendField(nil, headerRestore, nuid.Next()).AppendBlock(nil)
}

// RecentHeaders visits a header of the last statuses that have it, in order. It visits none if they are
// too far from the end of STATUS.
func (s *Store) RecentHeaders(ctx context.Context, name string, visit func(value string)) error {
	info, _, err := s.AwaitEarlierWrites(ctx)
	var isFound bool
	for span := uint64(1 << 10); err == nil && !isFound && span <= recentSequences; span *= 8 {
		err = scan(ctx, s.reads, streamStatus, ">", info.LastSeq-min(span, info.LastSeq), func(seq uint64, h natsproto.Header, _ []byte) bool {
			if value := h.Get(name); value != "" {
				isFound = true
				visit(value)
			}
			return seq < info.LastSeq
		})
		if span >= info.LastSeq {
			break
		}
	}
	return err
}
