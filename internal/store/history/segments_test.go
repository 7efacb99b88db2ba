package history_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// requestRecorder records the direct get requests sent to the stream.
type requestRecorder struct {
	nc       *nats.Conn
	requests chan *nats.Msg
}

func recordRequests(t *testing.T, nc *nats.Conn) requestRecorder {
	t.Helper()
	w := requestRecorder{nc, make(chan *nats.Msg, 100_000)}
	sub, err := nc.ChanSubscribe("$JS.API.DIRECT.GET.STATUS", w.requests)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sub.Unsubscribe() })
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	return w
}

// batches returns the number of filtered batch requests so far, and the number of unfiltered
// ones by start sequence.
func (w requestRecorder) batches(t *testing.T) (filtered int, unfiltered map[uint64]int) {
	t.Helper()
	if err := w.nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	unfiltered = map[uint64]int{}
	for range len(w.requests) {
		var a directGetRequest
		switch err := json.Unmarshal((<-w.requests).Data, &a); {
		case err != nil:
			t.Fatal(err)
		case a.Batch == 0:
		case a.NextFor == "":
			unfiltered[a.Seq]++
		default:
			filtered++
		}
	}
	return filtered, unfiltered
}

// interleave stores one unrelated status, and then n statuses round-robin across the
// conversations.
func interleave(t *testing.T, nc *nats.Conn, conversations, n int) (last uint64) {
	t.Helper()
	store(t, nc, "status.other.engine")
	for i := range n - 1 {
		if err := nc.Publish(fmt.Sprintf("status.c%d.engine", i%conversations), fmt.Appendf(nil, `{"text":"%d"}`, i)); err != nil {
			t.Fatal(err)
		}
	}
	nc.FlushTimeout(testkit.WaitLimit)
	return store(t, nc, fmt.Sprintf("status.c%d.engine", (n-1)%conversations))
}

// interleavedSequences returns the sequences that interleave gives to conversation c.
func interleavedSequences(conversations, n, c int) (seqs []uint64) {
	for i := c; i < n; i += conversations {
		seqs = append(seqs, uint64(i)+2)
	}
	return seqs
}

func TestConcurrentReplaysFetchEachSegmentOnce(t *testing.T) {
	t.Parallel()
	nc, server := startServerWith(t, true)
	addStream(t, nc)
	const conversations, n = 100, 3000
	last := interleave(t, nc, conversations, n)
	w := recordRequests(t, nc)
	r := history.NewReader(connectTo(t, server), connectTo(t, server))
	r.ForceSharing()
	r.SetSegmentLimits(1<<30, time.Hour)
	var done sync.WaitGroup
	for i := range 200 {
		done.Go(func() {
			c := i % conversations
			got := drain(t, r.Replay(history.Query{Conversation: status.ConversationID(fmt.Sprint("c", c)), Place: position(1)}), 200)
			if !slices.Equal(got.sequences, interleavedSequences(conversations, n, c)) || got.upTo != last {
				t.Errorf("c%d: %v up to %d", c, got.sequences, got.upTo)
			}
		})
	}
	done.Wait()
	filtered, unfiltered := w.batches(t)
	if filtered != 0 || len(unfiltered) != n/200+1 {
		t.Errorf("%d filtered reads, and those of %d segments; want none, and %d", filtered, len(unfiltered), n/200+1)
	}
	for from, times := range unfiltered {
		if times != 1 {
			t.Errorf("the segment at %d was read %d times", from, times)
		}
	}
}

func TestSingleReplayUsesOnlyFilteredReads(t *testing.T) {
	t.Parallel()
	nc, server := startServerWith(t, true)
	addStream(t, nc)
	const conversations, n = 10, 3000
	interleave(t, nc, conversations, n)
	w := recordRequests(t, nc)
	r := history.NewReader(connectTo(t, server))
	got := drain(t, r.Replay(history.Query{Conversation: "c3", Place: position(1)}), 200)
	if !slices.Equal(got.sequences, interleavedSequences(conversations, n, 3)) {
		t.Errorf("%v", got.sequences)
	}
	if filtered, unfiltered := w.batches(t); len(unfiltered) > 0 || filtered == 0 {
		t.Errorf("got %d filtered reads, unfiltered %v", filtered, unfiltered)
	}
}

func TestRangeIsSharedAfterRepeatedReplays(t *testing.T) {
	t.Parallel()
	nc, server := startServerWith(t, true)
	addStream(t, nc)
	const conversations, n = 100, 1000
	interleave(t, nc, conversations, n)
	w := recordRequests(t, nc)
	r := history.NewReader(connectTo(t, server), connectTo(t, server))
	r.SetSegmentLimits(1<<30, time.Hour)
	for i := range 3 * conversations {
		c := i % conversations
		got := drain(t, r.Replay(history.Query{Conversation: status.ConversationID(fmt.Sprint("c", c)), Place: position(1)}), 200)
		if !slices.Equal(got.sequences, interleavedSequences(conversations, n, c)) {
			t.Errorf("c%d: %v", c, got.sequences)
		}
	}
	if filtered, unfiltered := w.batches(t); filtered < 10 || filtered > conversations || len(unfiltered) < n/200 {
		t.Errorf("got %d filtered reads, unfiltered %v", filtered, unfiltered)
	}
}

func TestRangeLargerThanCacheIsNotShared(t *testing.T) {
	t.Parallel()
	nc, server := startServerWith(t, true)
	addStream(t, nc)
	const conversations, n = 10, 3000
	interleave(t, nc, conversations, n)
	w := recordRequests(t, nc)
	r := history.NewReader(connectTo(t, server))
	r.ForceSharing()
	r.SetSegmentLimits(n*100, time.Hour) // less than the messages need
	got := drain(t, r.Replay(history.Query{Conversation: "c3", Place: position(1)}), 200)
	if !slices.Equal(got.sequences, interleavedSequences(conversations, n, 3)) {
		t.Errorf("%v", got.sequences)
	}
	// The last part of the range may be small enough to share.
	if _, unfiltered := w.batches(t); unfiltered[1] > 0 || unfiltered[201] > 0 {
		t.Errorf("got unfiltered reads %v", unfiltered)
	}
}

// Deleting a conversation purges its statuses. A segment must stop returning them soon, even if
// it is in constant use.
func TestPurgedStatusesExpireFromSegments(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	const life = 300 * time.Millisecond
	old := store(t, nc, "status.c2.engine", "status.c1.engine", "status.c1.engine", "status.c1.tool", "status.c2.engine")
	r := history.NewReader(nc)
	r.ForceSharing()
	r.SetSegmentLimits(1<<20, life)
	all := func() []uint64 {
		t.Helper()
		return drain(t, r.Replay(history.Query{Conversation: "c1", Place: position(1)}), 200).sequences
	}
	if got := all(); !slices.Equal(got, []uint64{2, 3, 4}) {
		t.Fatal(got)
	}
	if err := st.Purge(t.Context(), jetstream.WithPurgeSubject("status.c1.*")); err != nil {
		t.Fatal(err)
	}
	purged := time.Now()
	if got := all(); len(got) > 0 {
		t.Errorf("got %v from a purged conversation", got)
	}
	for again := 0; ; again++ {
		store(t, nc, "status.c1.engine") // the conversation is re-created
		start := time.Now()
		got := all()
		if !start.After(purged.Add(life)) {
			continue
		}
		if again == 0 || len(got) != again+1 || got[0] != old+1 {
			t.Errorf("got %v at %v after the purge, want %d new statuses", got, start.Sub(purged), again+1)
		}
		return
	}
}

func TestRecreatedConversationIsNotServedFromSegments(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	store(t, nc, "status.c2.engine", "status.c1.engine", "status.c2.engine")
	r := history.NewReader(nc)
	r.ForceSharing()
	r.SetSegmentLimits(1<<20, time.Hour)
	r.BypassSegments(func(c status.ConversationID) bool { return c == "c1" })
	drain(t, r.Replay(history.Query{Conversation: "c2", Place: position(1)}), 200)
	if err := st.Purge(t.Context(), jetstream.WithPurgeSubject("status.c1.*")); err != nil {
		t.Fatal(err)
	}
	want := store(t, nc, "status.c1.engine")
	if got := drain(t, r.Replay(history.Query{Conversation: "c1", Place: position(1)}), 200).sequences; !slices.Equal(got, []uint64{want}) {
		t.Errorf("got %v, want only %d", got, want)
	}
}

func TestSegmentsAreDroppedWhenStreamIsRecreated(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	r := history.NewReader(nc)
	r.ForceSharing()
	r.SetSegmentLimits(1<<20, time.Hour)
	for stream := range 3 {
		if stream > 0 {
			recreateStream(t, nc)
		}
		for range 3 + stream { // reuses the previous stream's sequences, plus one
			storeMsg(t, nc, &nats.Msg{Subject: "status.c1.engine", Data: fmt.Append(nil, stream)})
		}
		for range 2 {
			b, err := r.Replay(history.Query{Conversation: "c1"}).Next(t.Context(), 200)
			if err != nil || len(b.Messages) != 3+stream || !b.Done {
				t.Fatalf("%+v, %v", b, err)
			}
			for _, m := range b.Messages {
				if string(m.Data) != fmt.Sprint(stream) {
					t.Errorf("message %d is of stream %s, not of %d", m.Sequence, m.Data, stream)
				}
			}
		}
	}
}

func TestSegmentsAreDroppedByRestoreThatKeepsTheEpoch(t *testing.T) {
	t.Parallel()
	nc := startServer(t)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	r := history.NewReader(nc)
	r.ForceSharing()
	r.SetSegmentLimits(1<<20, time.Hour)
	config := jetstream.StreamConfig{Name: "STATUS", Subjects: []string{"status.*.*"}, AllowDirect: true, Metadata: map[string]string{history.EpochKey: "kept"}}
	for _, text := range []string{"before", "after"} {
		_, err := js.CreateStream(t.Context(), config)
		testkit.Must(t, err)
		storeMsg(t, nc, &nats.Msg{Subject: "status.c1.engine", Data: []byte(text)})
		b, err := r.Replay(history.Query{Conversation: "c1"}).Next(t.Context(), 200)
		if err != nil || len(b.Messages) != 1 || string(b.Messages[0].Data) != text {
			t.Fatalf("%s the restore: %+v, %v", text, b, err)
		}
		testkit.Must(t, js.DeleteStream(t.Context(), "STATUS"))
	}
}

// If the caller that fetches a segment is canceled, a waiter fetches it instead. Each waiter
// keeps its own deadline.
func TestSegmentWaitersSurviveCanceledFetch(t *testing.T) {
	t.Parallel()
	nc, _ := startServerWith(t, false)
	f := &fakeReplica{storedSeq: 5, reportedSeq: 5, blocked: make(chan *nats.Msg, 10)}
	f.serve(t, nc)
	r := history.NewReader(nc)
	r.ForceSharing()
	replay := func(ctx context.Context) chan error {
		err := make(chan error, 1)
		go func() { // exits when ctx ends, at the latest
			b, e := r.Replay(history.Query{Conversation: "c1"}).Next(ctx, 200)
			if e == nil && len(b.Messages) != 5 {
				e = fmt.Errorf("%+v", b)
			}
			err <- e
		}()
		return err
	}
	first, cancelFirst := context.WithCancel(t.Context())
	reader := replay(first)
	<-f.blocked // left unanswered
	shortCtx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	second, third := replay(shortCtx), replay(t.Context())
	if err := <-second; err == nil || shortCtx.Err() == nil {
		t.Errorf("waiter with a short deadline: %v", err)
	}
	select {
	case <-f.blocked:
		t.Fatal("the segment is read twice at the same time")
	default:
	}
	cancelFirst()
	if err := <-reader; err == nil {
		t.Error("the canceled replay succeeded")
	}
	f.sendBatch(<-f.blocked)
	if err := <-third; err != nil {
		t.Error(err)
	}
}
