//go:build integration

package runs_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSteadyWorkNeedsNoPurgeAndLeavesNothing(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.deps.CheckPurge = func(filter string) error {
		t.Errorf("%s is purged", filter)
		return nil
	}
	s.restart()
	for attempt := 1; attempt <= 2; attempt++ {
		s.do("", nil, `{"op":"start","run":"r","attempt":%d}`, attempt)
		s.appendAs(attempt, nil, "1", "text")
		saveStep(s)
	}
	s.do("", nil, `{"op":"end","run":"r","state":"completed","attempt":2}`)
	_, err := s.SaveBookmark(t.Context(), 0, []byte("first"))
	testkit.Must(t, err)
	first, err := s.LoadBookmark(t.Context())
	testkit.Must(t, err)
	_, err = s.SaveBookmark(t.Context(), first.Seq, []byte("second"))
	testkit.Must(t, err)

	testkit.Eventually(t, "a record, a chunk, the watermark and the bookmark remain", func() bool { return s.countRunsMessages() == 4 })
	testkit.Must(t, scan(t.Context(), s.state, "RUNS", "run.>", func(seq uint64, h nats.Header, _ []byte) bool {
		if h.Get(jetstream.MsgRollup) != "" {
			t.Errorf("message %d is a rollup", seq)
		}
		return true
	}))
	s.awaitExpiry("r")
	testkit.Eventually(t, "only the bookmark remains", func() bool { return s.countRunsMessages() == 1 })
}

func TestReplacedRecordThatCrashHasLeftDoesNotCount(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const subject = "run.c.r.state"
	lastRecord := func() (last []byte) {
		testkit.Must(t, scan(t.Context(), s.state, "RUNS", subject, func(_ uint64, _ nats.Header, data []byte) bool {
			last = data
			return true
		}))
		return last
	}
	s.do("", nil, `{"op":"start","run":"r"}`)
	open := lastRecord()
	s.endAsCompleted("r", nil)
	s.Crash()
	for _, record := range [][]byte{open, lastRecord()} {
		_, err := s.state.Request(subject, record, testkit.WaitLimit)
		testkit.Must(t, err)
	}

	forBackup, err := s.OpenRecords(t.Context())
	if len(forBackup) != 0 || err != nil {
		t.Errorf("a backup gets %d open records, and the error %v", len(forBackup), err)
	}
	s.restart()
	testkit.Eventually(t, "one record remains", func() bool { return s.count(subject) == 1 })
	s.restart()
	if got := s.get("r"); got.State != status.RunCompleted {
		t.Errorf("the run is %s", got.State)
	}
}

// The sweep stops at each of its commits in turn.
func TestInterruptedRemovalLeavesNoPartOfText(t *testing.T) {
	for stopAt := int64(1); stopAt <= 2; stopAt++ {
		t.Run(fmt.Sprint("commit ", stopAt), func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			var left atomic.Int64
			s.deps.Commit = func(context.Context, string) error {
				if left.Add(-1) == 0 {
					return errors.New("the disk has failed")
				}
				return nil
			}
			s.restart()
			s.do("", nil, `{"op":"start","run":"r"}`)
			for _, text := range []string{"one", "two"} {
				s.append(nil, "r", "a", text, text)
				testkit.Must(t, s.RollOver())
			}
			s.endAsCompleted("r", nil)
			testkit.Eventually(t, "the replaced records are gone", func() bool { return s.count("run.c.r.state") == 1 })

			left.Store(stopAt)
			s.AssumeRetention(time.Nanosecond)
			testkit.Eventually(t, "the sweep has failed", func() bool { return left.Load() <= 0 })
			s.restart()
			s.do("", status.ErrRunNotFound, `{"op":"get","run":"r"}`)
			if got := s.do("", nil, `{"op":"get","run":"r","parts":false}`); got.State != status.RunCompleted {
				t.Errorf("the run is %s", got.State)
			}
			testkit.Eventually(t, "one record remains", func() bool { return s.count("run.c.r.state") == 1 })
			s.awaitExpiry("r")
		})
	}
}
