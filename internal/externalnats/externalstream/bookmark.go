package externalstream

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

var errBookmarkReplaced = errors.New("a restore or another node has replaced the position in it")

// bookmark says how far this server's data reflects the stream. It is stored after each batch, before the
// acknowledgement. Unlike the consumer, it is part of a backup, and no other system can delete it.
type bookmark struct {
	Subjects string   `json:"subjects"`
	Position position `json:"position"`
	// Delivery is the consumer's sequence of the last batch's last message, or 0 if that is unknown.
	Delivery uint64 `json:"delivery,omitempty"`
	// ReplayTo is the last sequence that the consumer will not deliver again, while the data lacks it.
	ReplayTo uint64 `json:"replay_to,omitempty"`
	// Waiting has the exceptions: conversations whose messages up to Position are not all applied.
	Waiting map[status.ConversationID]*deferredRange `json:"waiting,omitempty"`
}

// bookmarkStore stores the bookmark, and notices when something else replaces it. It is safe for
// concurrent use.
type bookmarkStore struct {
	store      Store
	onReplaced func(error)

	mu          sync.Mutex // held during requests; guards the fields below
	stored      ingest.Bookmark
	attempted   []byte // a write whose outcome is unknown
	confirmedAt time.Time
}

// load returns the zero value if no bookmark is stored, or it is unreadable.
func (s *bookmarkStore) load(ctx context.Context) (b bookmark, isRestored bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored, err = s.store.LoadBookmark(ctx); err != nil {
		return b, false, err
	}
	if json.Unmarshal(s.stored.Data, &b) != nil {
		b = bookmark{}
	}
	return b, s.stored.Restore != "", nil
}

// confirm returns nil if no restore can replace STATUS before a write that is sent now.
func (s *bookmarkStore) confirm(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmLocked(ctx)
}

func (s *bookmarkStore) confirmLocked(ctx context.Context) error {
	askedAt := time.Now()
	if askedAt.Sub(s.confirmedAt) < ingest.BookmarkValidity {
		return nil
	}
	current, err := s.store.LoadBookmark(ctx)
	if err != nil {
		return err
	}
	isUnchanged := current.Seq == s.stored.Seq && current.Restore == s.stored.Restore
	isOwnWrite := s.attempted != nil && bytes.Equal(current.Data, s.attempted) && current.Restore == ""
	if !isUnchanged && !isOwnWrite {
		s.onReplaced(errBookmarkReplaced)
		return errBookmarkReplaced
	}
	s.stored = current
	s.confirmedAt = askedAt
	return nil
}

func (s *bookmarkStore) save(ctx context.Context, b bookmark) error {
	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.confirmLocked(ctx); err != nil { // a restored bookmark can have the same sequence
		return err
	}
	sentAt := time.Now()
	seq, err := s.store.SaveBookmark(ctx, s.stored.Seq, data)
	if err != nil {
		s.attempted = data
		s.confirmedAt = time.Time{}
		return err
	}
	s.stored = ingest.Bookmark{Data: data, Seq: seq}
	s.attempted = nil
	s.confirmedAt = sentAt
	return nil
}
