package runs

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// LoadBookmark is journal.Store.LoadBookmark.
func (s *Service) LoadBookmark(ctx context.Context) (ingest.Bookmark, error) {
	return s.store.LoadBookmark(ctx)
}

// SaveBookmark is journal.Store.SaveBookmark. The earlier bookmarks are deleted in the background.
func (s *Service) SaveBookmark(ctx context.Context, last uint64, data []byte) (seq uint64, err error) {
	seq, err = s.store.SaveBookmark(ctx, last, data)
	if err == nil {
		s.bookmarks.add(seq)
	}
	return seq, err
}

// removeBookmarks is the release of Service.bookmarks. The next call makes up for a failure.
func (s *Service) removeBookmarks(saved []uint64, err error) (window time.Duration) {
	if err == nil {
		_ = s.store.RemoveBookmarksBefore(s.tasks.Context(), saved[len(saved)-1])
	}
	return time.Second
}

// RecentHeaders is journal.Store.RecentHeaders.
func (s *Service) RecentHeaders(ctx context.Context, name string, visit func(value string)) error {
	return s.store.RecentHeaders(ctx, name, visit)
}
