package journal

import (
	"cmp"
	"context"
	"math"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/state"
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
	directTimeout = 5 * retryInterval
	// filteredScanCost is about how many messages can be read for the cost of one filtered scan,
	// in which nats-server walks over the other subjects' messages.
	filteredScanCost = 200
	// filtersPerLookup keeps a lookup of conversations below the 1,024 subjects of multi_last.
	filtersPerLookup = 64
)

// visitFunc handles a message, and returns false to end the scan.
type visitFunc func(seq uint64, header natsproto.Header, data []byte) bool

// scan visits the messages after a sequence, in order.
func scan(ctx context.Context, nc *nats.Conn, stream, filter string, after uint64, f visitFunc) error {
	return scanMessages(ctx, nc, stream, filter, after, func(m directget.Message) bool { return f(m.Sequence, m.Header, m.Data) })
}

// scanMessages is scan with whole messages.
func scanMessages(ctx context.Context, nc *nats.Conn, stream, filter string, after uint64, f func(directget.Message) bool) error {
	return scanSpan(ctx, nc, stream, filter, state.Span{after + 1, math.MaxInt64}, f)
}

// scanSpan visits the messages within a span. Any replica may serve a batch, and one that lags
// returns too few, so only the leader can end the scan.
func scanSpan(ctx context.Context, nc *nats.Conn, stream, filter string, span state.Span, f func(directget.Message) bool) error {
	next, last := span[0], span[1]
	visit := func(m directget.Message) (goesOn bool) {
		next = m.Sequence + 1
		return m.Sequence <= last && f(m) && m.Sequence < last
	}
	for {
		m, err := fetch(ctx, nc, stream, query{Seq: next, Next: filter})
		if err != nil || m.Seq == 0 {
			return err
		}
		header, ok := natsproto.ParseHeader(m.Header)
		if !ok {
			return nats.ErrBadHeaderMsg
		}
		if !visit(directget.Message{Subject: m.Subject, Sequence: m.Seq, Header: header, Data: m.Data, Time: m.Time}) {
			return nil
		}
		for more := true; more; {
			all, end := fetchBatch(ctx, nc, stream, directget.Request{Seq: next, NextFor: filter, Batch: int(min(last-next+1, scanBatch))})
			for _, m := range all {
				if !visit(m) {
					return nil
				}
			}
			more = end.Pending > 0 && len(all) > 0
		}
	}
}

// fetchBatch returns the messages of a direct get that arrive promptly. After an error, end is zero.
func fetchBatch(ctx context.Context, nc *nats.Conn, stream string, req directget.Request) (all []directget.Message, end directget.End) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	req.Batch = cmp.Or(req.Batch, scanBatch)
	req.MaxBytes = scanBytes
	if req.NextFor == ">" || req.NextFor == subjectsOf("*", kindState) {
		req.MaxBytes = wideScanBytes
	}
	end, _ = directget.Get(ctx, nc, stream, req, func(m directget.Message) { all = append(all, m) })
	return all, end
}
