package externalstream

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// fault hits the first try of a status.
type fault struct {
	err      *status.Error
	isStored bool
}

// faultyStore has the failures that no test can time in a real server. It knows no ids.
type faultyStore struct {
	ingest.Intake
	faults map[uint64]fault
	stored []uint64
	newest string
}

func (*faultyStore) Validate(_ context.Context, p ingest.Published) (*ingest.Status, *status.Error) {
	return &ingest.Status{Data: p.Data}, nil
}

func (s *faultyStore) StoreInOrder(msgs []*ingest.Status, _ func() *status.Error) (outcomes []ingest.Outcome) {
	for _, m := range msgs {
		source := m.Header.Get(ingest.HeaderSource)
		seq := parsePosition(source).seq
		f := s.faults[seq]
		delete(s.faults, seq)
		if f.err == nil || f.isStored {
			s.stored = append(s.stored, seq)
			s.newest = source
		}
		outcomes = append(outcomes, ingest.Outcome{Ack: ingest.Ack{Sequence: uint64(len(s.stored))}, Err: f.err})
	}
	return outcomes
}

func (*faultyStore) Knows(status.ConversationID, status.Category) bool { return true }

func (*faultyStore) AwaitEarlierWrites(context.Context) error { return nil }

func (s *faultyStore) LastHeader(context.Context, string, string, time.Time) (string, error) {
	return s.newest, nil
}

func TestFailuresWithinBurst(t *testing.T) {
	lost := fault{err: status.ErrUnavailable}
	unacknowledged := fault{err: status.ErrUnavailable, isStored: true}
	full := fault{err: runop.StorageFullError("c", 1)}
	for name, tt := range map[string]struct {
		clustered bool
		faults    map[uint64]fault
		want      []uint64
		failsRun  bool
	}{
		"lost acknowledgement":     {false, map[uint64]fault{2: unacknowledged, 3: lost}, []uint64{1, 2, 3}, false},
		"lost beginning":           {false, map[uint64]fault{1: lost}, []uint64{2, 3, 1}, true},
		"election drops the first": {true, map[uint64]fault{1: lost}, []uint64{1, 2, 3}, false},
		"old leader drops the end": {true, map[uint64]fault{2: lost, 3: lost}, []uint64{1, 2, 3}, false},
		"full storage":             {false, map[uint64]fault{2: full, 3: full}, []uint64{1, 3}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &faultyStore{faults: tt.faults}
			var hasFailed bool
			w := &writer{duplicates: duplicates{history: store}, confirm: func(context.Context) error { return nil }, burst: ingest.MaxBurst}
			w.Deps = Deps{Sink: func() ingest.Intake { return store }, Clustered: tt.clustered, OnRejected: func(ingest.Rejection) {}, Logger: slog.New(slog.DiscardHandler)}
			w.RunDeletedAt = func(status.ConversationID, string) time.Time { return time.Time{} }
			w.DeletedUntil = func(status.ConversationID) time.Time { return time.Time{} }
			w.Link = Link{HoldsLease: func() bool { return true }, OnDelayed: func(error) {}}
			w.Request = func(_ context.Context, _ status.ConversationID, body []byte) []byte {
				hasFailed = hasFailed || strings.Contains(string(body), `"failed"`)
				return []byte(`{"id":"r","state":"running"}`)
			}
			var batch []*message
			for seq := range uint64(3) {
				delta := &nats.Msg{Subject: "queue.c.engine", Data: fmt.Appendf(nil, `{"run":"r","append":"a","text":"%d"}`, seq)}
				batch = append(batch, &message{Msg: delta, position: position{"QUEUE", seq + 1, 1}, conversation: "c", category: "engine"})
			}
			if err := w.storeAll(t.Context(), batch); err != nil || !slices.Equal(store.stored, tt.want) || hasFailed != tt.failsRun {
				t.Errorf("%s: stored %v, failed the run: %t, %v", name, store.stored, hasFailed, err)
			}
		})
	}
}
