package history_test

import (
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestReadsSkipStatusesOfDeletedConversation(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	other := store(t, nc, "status.other.tool")
	old := store(t, nc, slices.Repeat([]string{"status.c.engine", "status.c.tool"}, history.MaxBatch+1)...)
	deleted := cutoff.Cutoff{Statuses: old, Time: time.Now().Add(time.Hour)} // by a clock that is ahead
	last := store(t, nc, "status.c.tool", "status.c.tool")
	r := history.NewReader(nc)
	r.DisableSharing()
	r.UseCutoffs(func(c status.ConversationID) cutoff.Cutoff {
		return map[status.ConversationID]cutoff.Cutoff{"c": deleted}[c]
	})
	want := func(read string, got []uint64, want ...uint64) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", read, got, want)
		}
	}

	snapshot, err := r.Snapshot(t.Context(), "c")
	testkit.Must(t, err)
	want("snapshot", sequences(snapshot.Messages), last)
	lastOf, err := r.LastOf(t.Context(), []status.ConversationID{"c", "other"})
	testkit.Must(t, err)
	want("last of each", sequences(lastOf), other, last)
	all, err := r.Range(t.Context(), other+1)
	testkit.Must(t, err)
	want("range", sequences(all), last-1, last)
	want("replay", drain(t, r.Replay(history.Query{Conversation: "c"}), 50).sequences, last-1, last)
	want("resume", drain(t, r.Replay(history.Query{Conversation: "c", Place: position(5)}), 50).sequences, last-1, last)
	want("last ten", drain(t, r.Replay(history.Query{Conversation: "c", Last: 10}), 50).sequences, last-1, last)
	want("old category", drain(t, r.Replay(history.Query{Conversation: "c", Categories: []status.Category{"engine"}}), 50).sequences)
}
