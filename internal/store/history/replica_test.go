package history_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/history"
)

// fakeReplica stands in for the stream. It has messages 1 to storedSeq on c1.engine, and
// reports reportedSeq as the last sequence.
type fakeReplica struct {
	storedSeq, reportedSeq uint64
	batchDelay             time.Duration
	sizes                  []int // of the requested batches
	text                   string
	blocked                chan *nats.Msg // if set, receives unfiltered requests instead of a reply being sent
	unfilteredReads        int
	staleReplies           int    // how many more replies report sequence 5
	leaderSeq              uint64 // last sequence in STREAM.INFO; 0 means reportedSeq
	isLeaderless           bool   // a follower replies to STREAM.INFO
	firstSeq               uint64 // retention has removed the earlier ones, which STREAM.INFO does not show
	laggingBatches         int    // how many more batches come from a replica that still has those
	isFull                 bool   // the stream is at its limit of bytes
}

type directGetRequest struct {
	Seq       uint64   `json:"seq"`
	NextFor   string   `json:"next_by_subj"`
	MultiLast []string `json:"multi_last"`
	Batch     int      `json:"batch"`
}

func (r *fakeReplica) serve(t *testing.T, nc *nats.Conn) {
	t.Helper()
	for subject, answer := range map[string]func(*nats.Msg){
		"$JS.API.DIRECT.GET.STATUS": r.read,
		"$JS.API.STREAM.INFO.STATUS": func(m *nats.Msg) {
			cluster := "null"
			if r.isLeaderless {
				cluster = "{}"
			}
			bytes := 0
			if r.isFull {
				bytes = 1 << 20
			}
			const info = `{"config":{"max_bytes":1048576},"cluster":%s,"state":{"messages":%d,"bytes":%d,"first_seq":1,"last_seq":%d}}`
			m.Respond(fmt.Appendf(nil, info, cluster, r.reportedSeq, bytes, cmp.Or(r.leaderSeq, r.reportedSeq)))
		},
	} {
		sub, err := nc.Subscribe(subject, answer)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { sub.Unsubscribe() })
	}
}

func (r *fakeReplica) read(m *nats.Msg) {
	var a directGetRequest
	if err := json.Unmarshal(m.Data, &a); err != nil {
		return
	}
	end := nats.Header{"Status": {"204"}, "Description": {"EOB"}, "Nats-Num-Pending": {"0"}}
	if len(a.MultiLast) > 0 {
		reported := r.reportedSeq
		if r.staleReplies > 0 {
			r.staleReplies, reported = r.staleReplies-1, 5
		}
		end.Set("Nats-UpTo-Sequence", fmt.Sprint(reported))
		if reported >= a.Seq {
			r.send(m, reported)
		}
		m.RespondMsg(&nats.Msg{Header: end})
		return
	}
	if a.NextFor == "" {
		if r.blocked != nil {
			r.blocked <- m
			return
		}
		r.unfilteredReads++
	}
	r.sendBatch(m)
}

func (r *fakeReplica) sendBatch(m *nats.Msg) {
	var a directGetRequest
	if err := json.Unmarshal(m.Data, &a); err != nil {
		return
	}
	end := nats.Header{"Status": {"204"}, "Description": {"EOB"}, "Nats-Num-Pending": {"0"}}
	r.sizes = append(r.sizes, a.Batch)
	time.Sleep(r.batchDelay)
	from := max(a.Seq, r.firstSeq)
	if r.laggingBatches > 0 {
		r.laggingBatches--
		from = a.Seq
	}
	sent := 0
	for seq := from; seq <= r.storedSeq && sent < a.Batch; seq++ {
		r.send(m, seq)
		sent++
	}
	if sent == 0 {
		end = nats.Header{"Status": {"404"}, "Description": {"Message Not Found"}}
	} else if left := r.storedSeq + 1 - from - uint64(sent); left > 0 {
		end.Set("Nats-Num-Pending", fmt.Sprint(left))
	}
	m.RespondMsg(&nats.Msg{Header: end})
}

func (r *fakeReplica) send(m *nats.Msg, seq uint64) {
	m.RespondMsg(&nats.Msg{Data: []byte("{" + r.text + "}"), Header: nats.Header{
		"Nats-Subject": {"status.c1.engine"}, "Nats-Sequence": {fmt.Sprint(seq)}, "Nats-Time-Stamp": {"2026-01-19T12:00:00Z"},
	}})
}

// A batch may come from a different replica than the one that reported the new messages. If
// that replica lags, its end is not the end of the replay.
func TestLaggingReplicaDoesNotEndReplay(t *testing.T) {
	t.Parallel()
	for _, shared := range []bool{false, true} {
		t.Run(fmt.Sprintf("shared %v", shared), func(t *testing.T) { testLaggingReplica(t, shared) })
	}
}

func testLaggingReplica(t *testing.T, shared bool) {
	nc, _ := startServerWith(t, false)
	r := &fakeReplica{storedSeq: 5, reportedSeq: 9}
	r.serve(t, nc)
	reader := history.NewReader(nc)
	reader.DisableSharing()
	if shared {
		reader = history.NewReader(nc)
		reader.ForceSharing()
	}
	p := reader.Replay(history.Query{Conversation: "c1"})
	b, err := p.Next(t.Context(), 200)
	if err != nil || len(b.Messages) != 5 || b.UpTo != 5 || b.Done {
		t.Fatalf("first %+v, %v", b, err)
	}
	for range 5 { // empty batches, never Done
		if b, err = p.Next(t.Context(), 200); err != nil || b.Done {
			break
		}
	}
	if !errors.Is(err, history.ErrReadFailed) {
		t.Fatalf("persistent lag: got %+v, %v, want ErrReadFailed", b, err)
	}
	r.storedSeq = 9 // the replica catches up
	if b, err = p.Next(t.Context(), 200); err != nil || len(b.Messages) != 4 || b.Messages[0].Sequence != 6 || b.UpTo != 9 || !b.Done {
		t.Errorf("then %+v, %v", b, err)
	}
	if (r.unfilteredReads > 0) != shared {
		t.Errorf("got %d unfiltered reads", r.unfilteredReads)
	}
}

// The lookup of the first status after Since can also reach a lagging replica.
func TestSinceLookupOnLaggingReplicaSkipsNothing(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	r := &fakeReplica{storedSeq: 9, reportedSeq: 9} // finds nothing for single-message requests
	r.serve(t, nc)
	since := time.Date(2026, 1, 19, 11, 0, 0, 0, time.UTC)
	b, err := history.NewReader(nc).Replay(history.Query{Conversation: "c1", Since: since}).Next(t.Context(), 200)
	if err != nil || len(b.Messages) != 9 {
		t.Errorf("%+v, %v", b, err)
	}
}

func TestSnapshotIsNeverOlderThanSeenSequence(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	for _, c := range []struct {
		name         string
		staleReplies int // from a lagging replica
		seen, leader uint64
		want         uint64
		err          error
	}{
		{"brief lag is retried", 3, 9, 9, 9, nil},
		{"persistent lag is an error", 1000, 9, 9, 0, history.ErrReadFailed},
		{"restored stream is shorter", 1000, 9, 5, 5, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &fakeReplica{storedSeq: 9, reportedSeq: 9, staleReplies: c.staleReplies, leaderSeq: c.leader}
			r.serve(t, nc)
			reader := history.NewReader(nc)
			reader.UseSeenSequence(func() uint64 { return c.seen })
			s, err := reader.Snapshot(t.Context(), "c1")
			if s.UpToSequence != c.want || !errors.Is(err, c.err) {
				t.Errorf("%+v, %v", s, err)
			}
		})
	}
}

// A restored stream keeps its epoch, but lacks the messages stored after the backup.
func TestSegmentsAreDroppedAfterRestore(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	r := &fakeReplica{storedSeq: 90, reportedSeq: 90, text: "old"}
	r.serve(t, nc)
	reader := history.NewReader(nc)
	reader.ForceSharing()
	for range 2 {
		b, err := reader.Replay(history.Query{Conversation: "c1"}).Next(t.Context(), 200)
		if err != nil || uint64(len(b.Messages)) != r.reportedSeq {
			t.Fatalf("%+v, %v", b, err)
		}
		for _, m := range b.Messages {
			if string(m.Data) != "{"+r.text+"}" {
				t.Fatalf("message %d is %s, not %s", m.Sequence, m.Data, r.text)
			}
		}
		r.storedSeq, r.reportedSeq, r.text = 80, 80, "new"
	}
}

func TestRangeBeyondMaxSegmentsIsNotShared(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	r := &fakeReplica{storedSeq: 60_100, reportedSeq: 60_100}
	r.serve(t, nc)
	reader := history.NewReader(nc)
	reader.ForceSharing()
	for _, c := range []struct {
		after uint64
		whole int
	}{{0, 0}, {200, 1}} {
		b, err := reader.Replay(history.Query{Conversation: "c1", Place: position(c.after)}).Next(t.Context(), 10)
		if err != nil || len(b.Messages) != 10 || b.Done || r.unfilteredReads != c.whole {
			t.Errorf("after %d: %+v, %v, %d unfiltered reads, want %d", c.after, b, err, r.unfilteredReads, c.whole)
		}
	}
}

// A batch holds the stream's lock, so a slow one must be followed by smaller ones.
func TestBatchSizeShrinksAfterSlowRead(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	r := &fakeReplica{storedSeq: 500, reportedSeq: 500, batchDelay: 5 * time.Millisecond}
	r.serve(t, nc)
	got := drain(t, history.NewReader(nc).Replay(history.Query{Conversation: "c1"}), 200)
	if len(got.sequences) != 500 || got.batches < 15 {
		t.Errorf("%d messages in %d batches", len(got.sequences), got.batches)
	}
	for i, size := range r.sizes[1:] {
		if was := r.sizes[i]; size > was || size < 20 && i < len(r.sizes)-2 || size == was && was > 20 {
			t.Fatalf("batches of %v", r.sizes)
		}
	}
}

type clusterFacts struct{ mayLackDeletions, hasLeader bool }

func (c clusterFacts) MayLackDeletions() bool { return c.mayLackDeletions }
func (c clusterFacts) HasLeader() bool        { return c.hasLeader }

func TestOutdatedStateHidesNoGapAndNoDeletion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		replica fakeReplica
		cluster clusterFacts
		want    error
	}{
		{"the last replica", fakeReplica{storedSeq: 9, reportedSeq: 9, isLeaderless: true}, clusterFacts{}, nil},
		{"a leader", fakeReplica{storedSeq: 9, reportedSeq: 9}, clusterFacts{hasLeader: true}, nil},
		{"a newer replica plans the read", fakeReplica{firstSeq: 7, storedSeq: 9, reportedSeq: 9, leaderSeq: 5, isLeaderless: true}, clusterFacts{}, history.ErrUnavailable},
		{"a newer replica serves the batch", fakeReplica{firstSeq: 7, storedSeq: 9, reportedSeq: 5, isLeaderless: true}, clusterFacts{}, history.ErrUnavailable},
		{"a follower that is cut from the leader", fakeReplica{firstSeq: 3, storedSeq: 5, reportedSeq: 5, isLeaderless: true}, clusterFacts{hasLeader: true}, history.ErrUnavailable},
		{"an isolated leader", fakeReplica{storedSeq: 9, reportedSeq: 9}, clusterFacts{mayLackDeletions: true}, history.ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc, _ := startServerWith(t, false)
			c.replica.serve(t, nc)
			reader := history.NewReader(nc)
			reader.UseCluster(c.cluster)
			b, err := reader.Replay(history.Query{Conversation: "c1"}).Next(t.Context(), 200)
			if !errors.Is(err, c.want) {
				t.Errorf("got %d messages and %v, want %v", len(b.Messages), err, c.want)
			}
		})
	}
}

// During an election, a lagging follower plans the read and reports the state. Some batches come from a replica
// that is ahead, where retention has removed statuses that the follower still has.
func TestHistoryHasNoSilentGapDuringElection(t *testing.T) {
	t.Parallel()
	last := history.Query{Conversation: "c1", Last: 200, IgnoreEarlierLoss: true}
	resume := history.Query{Conversation: "c1", Place: position(1)}
	for _, c := range []struct {
		name    string
		query   history.Query
		replica fakeReplica
		want    error
	}{
		{"a search reads beyond the follower", last, fakeReplica{laggingBatches: 1, firstSeq: 7, storedSeq: 12}, history.ErrUnavailable},
		{"a search in a full store", last, fakeReplica{laggingBatches: 1, firstSeq: 7, storedSeq: 9, isFull: true}, history.ErrUnavailable},
		{"a resume in a full store", resume, fakeReplica{firstSeq: 7, storedSeq: 9, isFull: true}, history.ErrUnavailable},
		{"a search in replicas that agree", last, fakeReplica{storedSeq: 9}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc, _ := startServerWith(t, false)
			c.replica.reportedSeq = 9
			c.replica.isLeaderless = true
			c.replica.serve(t, nc)
			b, err := history.NewReader(nc).Replay(c.query).Next(t.Context(), 200)
			if !errors.Is(err, c.want) {
				var got []uint64
				for _, m := range b.Messages {
					got = append(got, m.Sequence)
				}
				t.Errorf("got sequences %v, truncated %d and error %v, want %v", got, b.Truncated, err, c.want)
			}
		})
	}
}
