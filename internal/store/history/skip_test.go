package history_test

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSmallLimitDoesNotSlowAFilteredScan(t *testing.T) {
	t.Parallel()
	const skipped = 400
	nc, _ := startStream(t)
	store(t, nc, slices.Repeat([]string{"status.c1.info"}, skipped)...)
	var want []uint64
	for range 3 {
		header := nats.Header{status.HeaderPriority: {string(status.PriorityHigh)}}
		want = append(want, storeMsg(t, nc, &nats.Msg{Subject: "status.c1.info", Header: header, Data: []byte(`{"text":"wanted"}`)}))
	}
	replay := history.NewReader(nc).Replay(history.Query{Conversation: "c1", MinPriority: status.PriorityHigh})
	var got []uint64
	batches := 0
	for done := false; !done; batches++ {
		batch, err := replay.Next(t.Context(), 1)
		testkit.Must(t, err)
		if len(batch.Messages) > 1 {
			t.Fatalf("a batch has %d messages", len(batch.Messages))
		}
		for _, m := range batch.Messages {
			got = append(got, m.Sequence)
		}
		done = batch.Done
	}
	if !slices.Equal(got, want) || batches > skipped/10 {
		t.Errorf("got %v in %d batches, want %v", got, batches, want)
	}
}
