package runs

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/store/directget"
)

const (
	scanBatch = 1000
	// scanBytes limits a batch, so that concurrent scans stay below half of the connection's
	// max_pending: nats-server counts a write until all of it is read. Scans that span
	// conversations run alone, and use wideScanBytes.
	scanBytes     = 128 << 10
	wideScanBytes = 1 << 20
	// directTimeout is how long a replica may take before the leader is asked instead.
	directTimeout = 5 * tickInterval
	// filteredScanCost is about how many messages can be read for the cost of one filtered scan,
	// in which nats-server walks over the other subjects' messages.
	filteredScanCost = 200
	// filtersPerLookup keeps a lookup of conversations below the 1,024 subjects of multi_last.
	filtersPerLookup = 64
)

// visitFunc handles a message, and returns false to end the scan.
type visitFunc func(seq uint64, header nats.Header, data []byte) bool

// scan visits the messages after a sequence, in order.
func scan(ctx context.Context, nc *nats.Conn, stream, filter string, after uint64, f visitFunc) error {
	return scanMessages(ctx, nc, stream, filter, after, func(m directget.Message) bool { return f(m.Sequence, m.Header, m.Data) })
}

// scanMessages is scan with whole messages. Any replica may serve a batch, and one that lags
// returns too few, so only the leader can end the scan.
func scanMessages(ctx context.Context, nc *nats.Conn, stream, filter string, after uint64, f func(directget.Message) bool) error {
	for {
		m, err := fetch(ctx, nc, stream, query{Seq: after + 1, Next: filter})
		if err != nil || m.Seq == 0 {
			return err
		}
		var header nats.Header
		if len(m.Header) > 0 {
			if header, err = nats.DecodeHeadersMsg(m.Header); err != nil {
				return err
			}
		}
		if after = m.Seq; !f(directget.Message{Subject: m.Subject, Sequence: m.Seq, Header: header, Data: m.Data}) {
			return nil
		}
		for more := true; more; {
			all, end := batch(ctx, nc, stream, directget.Request{Seq: after + 1, NextFor: filter})
			for _, m := range all {
				if after = m.Sequence; !f(m) {
					return nil
				}
			}
			more = end.Pending > 0 && len(all) > 0
		}
	}
}

// batch returns the messages of a direct get that arrive promptly. After an error, end is zero.
func batch(ctx context.Context, nc *nats.Conn, stream string, req directget.Request) (all []directget.Message, end directget.End) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	req.Batch, req.MaxBytes = scanBatch, scanBytes
	if req.NextFor == ">" || req.NextFor == subjectsOf("*", kindState) {
		req.MaxBytes = wideScanBytes
	}
	end, _ = directget.Get(ctx, nc, stream, req, func(m directget.Message) { all = append(all, m) })
	return all, end
}

// selection is the messages of one filter with sequences in (after, last].
type selection struct {
	filter      string
	after, last uint64
	visit       func(directget.Message)
}

// bulkReader reads many selections of a stream with few requests. Their filters must not overlap.
type bulkReader struct {
	nc       *nats.Conn
	stream   string
	filterOf func(subject string) string
	current  uint64 // a replica that lacks this sequence lags
	// anchor, if set, is a subject with a message. A replica reports its position only if some
	// subject matches.
	anchor string
}

func (b bulkReader) index(all []*selection) map[string]*selection {
	byFilter := make(map[string]*selection, len(all))
	for _, s := range all {
		byFilter[s.filter] = s
	}
	return byFilter
}

func byAfter(a, b *selection) int { return cmp.Compare(a.after, b.after) }

// findLast sets last for each selection. It may stay 0 for an empty one.
func (b bulkReader) findLast(ctx context.Context, all []*selection) error {
	groups := slices.Chunk(slices.SortedStableFunc(slices.Values(all), byAfter), filtersPerLookup)
	return inParallel(slices.Collect(groups), func(group []*selection) error {
		if b.askReplica(ctx, group) {
			return nil
		}
		for _, s := range group {
			m, err := fetch(ctx, b.nc, b.stream, query{Last: s.filter})
			if s.last = m.Seq; err != nil {
				return err
			}
		}
		return nil
	})
}

// askReplica is findLast for a sorted group. It reports whether the result is complete and current.
func (b bulkReader) askReplica(ctx context.Context, group []*selection) bool {
	byFilter, req := b.index(group), directget.Request{Seq: group[0].after + 1}
	for _, s := range group {
		req.MultiLast = append(req.MultiLast, s.filter)
	}
	if b.anchor != "" {
		req.MultiLast = append(req.MultiLast, b.anchor)
	}
	for {
		all, end := batch(ctx, b.nc, b.stream, req)
		if end.UpTo < max(b.current, 1) {
			return false
		}
		for _, m := range all {
			if s := byFilter[b.filterOf(m.Subject)]; s != nil {
				s.last = m.Sequence
			}
			req.Seq = m.Sequence + 1
		}
		if end.Pending == 0 || len(all) == 0 {
			return true
		}
	}
}

// read visits the messages of each selection in order. Different selections may be visited
// concurrently. The newest share one unfiltered scan, as far as that is cheaper than a scan each.
func (b bulkReader) read(ctx context.Context, all []*selection) error {
	all = slices.DeleteFunc(slices.Clone(all), func(s *selection) bool { return s.last <= s.after })
	slices.SortFunc(all, byAfter)
	separate, lowest, last := len(all), uint64(len(all))*filteredScanCost, uint64(0)
	for i, s := range slices.Backward(all) {
		last = max(last, s.last)
		if cost := uint64(i+1)*filteredScanCost + last - s.after; cost < lowest {
			separate, lowest = i, cost
		}
	}
	if err := b.readTogether(ctx, ">", all[separate:]...); err != nil {
		return err
	}
	return inParallel(all[:separate], func(s *selection) error { return b.readTogether(ctx, s.filter, s) })
}

// readTogether serves the selections from one scan, whose filter covers theirs.
func (b bulkReader) readTogether(ctx context.Context, filter string, all ...*selection) error {
	if len(all) == 0 {
		return nil
	}
	byFilter, after, last := b.index(all), uint64(math.MaxUint64), uint64(0)
	for _, s := range all {
		after, last = min(after, s.after), max(last, s.last)
	}
	return scanMessages(ctx, b.nc, b.stream, filter, after, func(m directget.Message) bool {
		if s := byFilter[b.filterOf(m.Subject)]; s != nil && m.Sequence > s.after && m.Sequence <= s.last {
			s.visit(m)
		}
		return m.Sequence < last
	})
}

// inParallel calls f for each item, workers at a time, until a call fails.
func inParallel[T any](items []T, f func(T) error) error {
	group, failed := errgroup.WithContext(context.Background())
	group.SetLimit(workers)
	for _, item := range items {
		if failed.Err() == nil {
			group.Go(func() error { return f(item) })
		}
	}
	return group.Wait()
}
