package journal

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/store/directget"
)

// Selection is the messages of one filter with sequences in (After, Last].
type Selection struct {
	After, Last uint64

	filter string
	visit  func(directget.Message)
}

// BulkReader reads many selections of a stream with few requests. Their filters must not overlap.
type BulkReader struct {
	nc       *nats.Conn
	stream   string
	filterOf func(subject string) string
	current  uint64 // a replica that lacks this sequence lags
	// anchor, if set, is a subject with a message. A replica reports its position only if some
	// subject matches.
	anchor string
}

func (b BulkReader) index(all []*Selection) map[string]*Selection {
	byFilter := make(map[string]*Selection, len(all))
	for _, s := range all {
		byFilter[s.filter] = s
	}
	return byFilter
}

func byAfter(a, b *Selection) int { return cmp.Compare(a.After, b.After) }

// FindLast sets Last for each selection. It may stay 0 for an empty one.
func (b BulkReader) FindLast(ctx context.Context, all []*Selection) error {
	sorted := slices.SortedStableFunc(slices.Values(all), byAfter)
	groups := slices.Chunk(sorted, filtersPerLookup)
	return InParallel(slices.Collect(groups), func(group []*Selection) error {
		complete := b.askReplica(ctx, group)
		if complete {
			return nil
		}
		for _, s := range group {
			m, err := fetch(ctx, b.nc, b.stream, query{Last: s.filter})
			s.Last = m.Seq
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// askReplica is FindLast for a sorted group. It reports whether the result is complete and current.
func (b BulkReader) askReplica(ctx context.Context, group []*Selection) bool {
	byFilter := b.index(group)
	req := directget.Request{Seq: group[0].After + 1}
	for _, s := range group {
		req.MultiLast = append(req.MultiLast, s.filter)
	}
	if b.anchor != "" {
		req.MultiLast = append(req.MultiLast, b.anchor)
	}
	for {
		all, end := fetchBatch(ctx, b.nc, b.stream, req)
		if end.UpTo < max(b.current, 1) {
			return false
		}
		for _, m := range all {
			if s := byFilter[b.filterOf(m.Subject)]; s != nil {
				s.Last = m.Sequence
			}
			req.Seq = m.Sequence + 1
		}
		if end.Pending == 0 || len(all) == 0 {
			return true
		}
	}
}

// Read visits the messages of each selection in order. Different selections may be visited
// concurrently. The newest share one unfiltered scan, as far as that is cheaper than a scan each.
func (b BulkReader) Read(ctx context.Context, all []*Selection) error {
	all = slices.DeleteFunc(slices.Clone(all), func(s *Selection) bool { return s.Last <= s.After })
	slices.SortFunc(all, byAfter)
	separate := len(all)
	lowest := uint64(len(all)) * filteredScanCost
	last := uint64(0)
	for i, s := range slices.Backward(all) {
		last = max(last, s.Last)
		if cost := uint64(i+1)*filteredScanCost + last - s.After; cost < lowest {
			separate = i
			lowest = cost
		}
	}
	if err := b.readTogether(ctx, ">", all[separate:]...); err != nil {
		return err
	}
	return InParallel(all[:separate], func(s *Selection) error { return b.readTogether(ctx, s.filter, s) })
}

// readTogether serves the selections from one scan, whose filter covers theirs.
func (b BulkReader) readTogether(ctx context.Context, filter string, all ...*Selection) error {
	if len(all) == 0 {
		return nil
	}
	byFilter := b.index(all)
	after := uint64(math.MaxUint64)
	last := uint64(0)
	for _, s := range all {
		after = min(after, s.After)
		last = max(last, s.Last)
	}
	return scanMessages(ctx, b.nc, b.stream, filter, after, func(m directget.Message) bool {
		if s := byFilter[b.filterOf(m.Subject)]; s != nil && m.Sequence > s.After && m.Sequence <= s.Last {
			s.visit(m)
		}
		return m.Sequence < last
	})
}

// InParallel calls f for each item, workers at a time, until a call fails.
func InParallel[T any](items []T, f func(T) error) error { return inParallel(workers, items, f) }

// SharingCommits is InParallel for calls that mostly wait for the disk. Many of them share each sync.
func SharingCommits[T any](items []T, f func(T) error) error { return inParallel(waiters, items, f) }

func inParallel[T any](limit int, items []T, f func(T) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(limit)
	for _, item := range items {
		if failed.Err() == nil {
			group.Go(func() error { return f(item) })
		}
	}
	return group.Wait()
}

// ReadFirst visits the first message of each selection, and sets After to its sequence.
func (b BulkReader) ReadFirst(ctx context.Context, all []*Selection) error {
	return InParallel(all, func(s *Selection) error {
		first, err := fetch(ctx, b.nc, b.stream, query{Seq: 1, Next: s.filter})
		s.After = first.Seq
		if first.Seq != 0 {
			s.visit(directget.Message{Subject: first.Subject, Sequence: first.Seq, Time: first.Time, Data: first.Data})
		}
		return err
	})
}
