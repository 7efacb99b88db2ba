package runs_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const watermarkSubject = "run.~.~.watermark"

// storePlain stores statuses without a run, and returns the sequence of the last.
func (s *server) storePlain(n int) uint64 {
	for range n {
		testkit.Must(s.t, s.deps.Ingest.Publish(status.IngestSubject(s.c, "engine"), []byte(`{"text":"plain"}`)))
	}
	last, err := s.LastSequence(s.t.Context())
	testkit.Must(s.t, err)
	return last
}

// statusesReadBy counts the statuses that the service gets from STATUS during f. Each counts once,
// because a batch that arrives late is requested again.
func (s *server) statusesReadBy(f func()) uint64 {
	replies := make(chan *nats.Msg, 1<<16)
	sub, err := s.client.ChanSubscribe(s.client.Opts.InboxPrefix+".>", replies)
	testkit.Must(s.t, err)
	f()
	testkit.Must(s.t, sub.Unsubscribe())
	read := map[string]bool{}
	for range len(replies) {
		m := <-replies
		var fromLeader struct{ Message struct{ Seq json.Number } }
		if m.Header.Get(nats.JSStream) == engine.StreamStatus {
			read[m.Header.Get(nats.JSSequence)] = true
		} else if json.Unmarshal(m.Data, &fromLeader) == nil && fromLeader.Message.Seq != "" {
			read[fromLeader.Message.Seq.String()] = true
		}
	}
	return uint64(len(read))
}

func TestRecoverySkipsStatusesAfterQuietRuns(t *testing.T) {
	const later, overhead = 4 * runs.WatermarkLag, 20
	for name, tt := range map[string]struct {
		end      func(s *server, last uint64)
		mostRead uint64
	}{
		"shutdown": {func(s *server, _ uint64) { testkit.Must(s.t, s.Stop(s.t.Context())) }, overhead},
		"crash": {func(s *server, last uint64) {
			testkit.Eventually(s.t, "the watermark follows", func() bool { return !s.AwaitsWatermark(last - runs.WatermarkLag) })
		}, runs.WatermarkLag + overhead},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, streams.Retention{}, runs.Options{})
			s.leaveWaiting("waiting", "Do ")
			s.complete("ended", "Do ")
			s.do("", nil, `{"op":"start","run":"queued","queued":true}`)
			s.do("", nil, `{"op":"start","run":"step","parent":"queued","queued":true}`)
			for _, id := range []string{"idle", "job"} {
				s.do("", nil, `{"op":"start","run":%q,"timeout":"1h"}`, id)
			}
			s.append(nil, "idle", "a", "1", "Do ")
			s.check("progress", s.publish("progress", `{"run":"job","text":"half"}`), nil)
			tt.end(s, s.storePlain(later))
			for range 2 {
				if read := s.statusesReadBy(s.restart); read > tt.mostRead {
					t.Errorf("recovery read %d statuses, want at most %d", read, tt.mostRead)
				}
			}
			for id, text := range map[string]string{"waiting": "Do ", "idle": "Do ", "queued": "", "step": ""} {
				if got := s.get(id); got.State.Ended() || got.Parts["a"] != text {
					t.Errorf("run %s is %s with %q", id, got.State, got.Parts["a"])
				}
			}
			if got := s.get("job").Progress; !strings.Contains(string(got), "half") {
				t.Errorf("the progress is %s", got)
			}
		})
	}
}

func TestRecoveryReplaysStatusesAfterWatermark(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.leaveWaiting("r", "Do ")
	s.storePlain(10)
	s.MoveWatermark()
	s.dropHistory() // what retention removes before the watermark is no gap
	s.append(nil, "r", "a", "2", "NOT ")
	s.check("progress", s.publish("progress", `{"run":"r","text":"half"}`), nil)
	s.Crash()
	// Release 0.3 stored deltas without a journal or a watermark.
	s.storeDirectly(`{"category":"engine","run":"r","append":"a","text":"delete"}`, nats.Header{status.HeaderRun: {status.RunHeaderDelta}})
	s.restart()
	s.storePlain(10)
	s.MoveWatermark()
	s.restart()
	if got := s.get("r"); got.State.Ended() || got.Parts["a"] != "Do NOT delete" || !strings.Contains(string(got.Progress), "half") {
		t.Errorf("got %+v", got)
	}
}

func TestRunsWithoutWatermarkAreReplayedOnce(t *testing.T) {
	const later = 2 * runs.WatermarkLag
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.leaveWaiting("r", "Do ")
	s.Crash()
	last := s.storePlain(later)
	if read := s.statusesReadBy(s.restart); read < later {
		t.Errorf("the first recovery read only %d statuses", read)
	}
	testkit.Eventually(t, "the watermark is stored", func() bool { return !s.AwaitsWatermark(last) })
	if read := s.statusesReadBy(s.restart); read > 20 {
		t.Errorf("the second recovery read %d statuses", read)
	}
}

func TestWatermarkOfOtherStatusesIsDeleted(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for i, format := range []string{
		`{"seq":%d,"epoch":"not %s"}`, `{"seq":%d000,"epoch":%q}`, `{"seq":%d,"epoch":%q,"writes_lost_at":"2026-01-19T12:00:00Z"}`, `%d %s`,
	} {
		id := fmt.Sprint("r", i)
		s.do("", nil, `{"op":"start","run":%q}`, id)
		epoch := s.get(id).Epoch
		s.check("progress", s.publish("progress", fmt.Sprintf(`{"run":%q,"text":"half"}`, id)), nil)
		s.Crash()
		_, err := s.state.Request(watermarkSubject, fmt.Appendf(nil, format, s.storePlain(1), epoch), testkit.WaitLimit)
		testkit.Must(t, err)
		s.restart()
		if s.count(watermarkSubject) != 0 || s.get(id).Progress == nil {
			t.Errorf("recovery trusted %s", format)
		}
	}
}

func TestChunkLostBeforeWatermarkFailsRun(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "Do NOT ")
	testkit.Must(t, s.RollOver())
	s.MoveWatermark()
	s.Crash()
	testkit.Must(t, purge(t.Context(), s.state, "run.c.r.text"))
	s.restart()
	s.wantFailed("r", "", "missing")
}

func TestWatermarkIsNotRestoredAndGoesWithLastRun(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.leaveWaiting("r", "Do ")
	s.MoveWatermark()
	b.restore(b.take(), true)
	if s.count(watermarkSubject) != 0 {
		t.Error("the watermark was restored")
	}
	s.MoveWatermark()
	if s.count(watermarkSubject) != 1 {
		t.Error("there is no watermark")
	}
	testkit.Must(t, s.Delete(t.Context(), s.c))
	testkit.Eventually(t, "the watermark is gone", func() bool { return s.count(watermarkSubject) == 0 })
}
