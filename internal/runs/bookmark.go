package runs

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// LoadBookmark is journal.Store.LoadBookmark.
func (s *Service) LoadBookmark(ctx context.Context) (ingest.Bookmark, error) {
	return s.store.LoadBookmark(ctx)
}

// SaveBookmark is journal.Store.SaveBookmark.
func (s *Service) SaveBookmark(ctx context.Context, last uint64, data []byte) (seq uint64, err error) {
	return s.store.SaveBookmark(ctx, last, data)
}

// RecentHeaders is journal.Store.RecentHeaders.
func (s *Service) RecentHeaders(ctx context.Context, name string, visit func(value string)) error {
	return s.store.RecentHeaders(ctx, name, visit)
}
