//go:build integration

package history_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestLastReturnsSuffixOfFullReplay(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 1500 {
		conversation := "c1"
		if i/300%2 == 1 || random.IntN(4) == 0 { // long stretches without c1
			conversation = "c2"
		}
		m := nats.NewMsg("status." + conversation + "." + []string{"engine", "engine", "tool", "info"}[random.IntN(4)])
		m.Data = []byte(`{}`)
		if random.IntN(40) == 0 { // some batches hit the byte limit
			m.Data = []byte(`{"text":"` + strings.Repeat("x", 40<<10) + `"}`)
		}
		if random.IntN(10) == 0 {
			m.Header.Set(status.HeaderPriority, "high")
		}
		storeMsg(t, nc, m)
	}
	wildcard, bySubject := history.NewReader(nc), history.NewReader(nc)
	bySubject.ReadBySubject()
	read := func(reader *history.Reader, q history.Query) (sequences []uint64) {
		for replay := reader.Replay(q); ; {
			b, err := replay.Next(t.Context(), history.MaxBatch)
			if err != nil || b.Truncated != 0 {
				t.Fatalf("%+v: truncated %d, %v", q, b.Truncated, err)
			}
			for _, m := range b.Messages {
				sequences = append(sequences, m.Sequence)
			}
			if b.Done {
				return sequences
			}
		}
	}
	for _, q := range []history.Query{
		{Conversation: "c1"},
		{Conversation: "empty"},
		{Conversation: "c1", Categories: []status.Category{"tool"}},
		{Conversation: "c1", Categories: []status.Category{"tool", "info"}},
		{Conversation: "c2", MinPriority: "high"},
		{Conversation: "c1", Place: streampos.Position{After: 800, Seen: map[string]uint64{"status.c1.engine": 1450}}},
	} {
		all := read(wildcard, q)
		for _, q.Last = range []int{1, 100, 201, len(all) + 1, 10_000} {
			for _, reader := range []*history.Reader{wildcard, bySubject} {
				if got, want := read(reader, q), all[max(0, len(all)-q.Last):]; !slices.Equal(got, want) {
					t.Errorf("%+v, by subject %v: got %v, want %v", q, reader == bySubject, got, want)
				}
				bounded := q
				bounded.Before = 1 + random.Uint64N(1500)
				counted, _ := slices.BinarySearch(all, bounded.Before)
				if got, want := read(reader, bounded), all[max(0, counted-q.Last):counted]; !slices.Equal(got, want) {
					t.Errorf("%+v, by subject %v: got %v, want %v", bounded, reader == bySubject, got, want)
				}
			}
		}
	}
}

func TestSeekDoesNotRereadLargeStatuses(t *testing.T) {
	t.Parallel()
	nc, _ := startStream(t)
	const statuses, size = 40, 50 << 10
	for range statuses {
		storeMsg(t, nc, &nats.Msg{Subject: "status.c1.tool", Data: []byte(`{"text":"` + strings.Repeat("x", size) + `"}`)})
		for range 5 {
			storeMsg(t, nc, &nats.Msg{Subject: "status.c2.tool", Data: []byte(`{}`)})
		}
	}
	replay := history.NewReader(nc).Replay(history.Query{Conversation: "c1", Last: statuses})
	before := nc.Stats().InBytes
	for done := false; !done; {
		var err error
		if done, err = replay.Seek(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if read := nc.Stats().InBytes - before; read < statuses*size || read > (statuses+2)*size {
		t.Errorf("the search read %d bytes for %d bytes of statuses", read, statuses*size)
	}
}

func TestLastReadsEachStatusOnce(t *testing.T) {
	t.Parallel()
	const stored, last = 3000, 200
	// Each returns the number of other conversations' statuses that follow status i.
	layouts := map[string]func(i int) int{
		"evenly spread":    func(int) int { return 1 },
		"a recent burst":   func(i int) int { return max(0, 20-i/10) },
		"an old burst":     func(i int) int { return max(0, 20-(stored-i)/10) },
		"a long pause":     func(i int) int { return 4000 * max(0, 1-(i-2900)*(i-2900)) },
		"quiet since long": func(i int) int { return 4000 * (i / (stored - 1)) },
	}
	for name, othersAfter := range layouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nc, _ := startStream(t)
			for i := range stored {
				testkit.Must(t, nc.Publish("status.c1."+[]string{"engine", "engine", "tool", "info"}[i%4], []byte(`{}`)))
				for range othersAfter(i) {
					testkit.Must(t, nc.Publish("status.c2.engine", []byte(`{}`)))
				}
				if i%500 == 499 {
					store(t, nc, "status.c2.engine")
				}
			}
			reader := history.NewReader(nc)
			q := history.Query{Conversation: "c1", Last: last}
			for page := range stored / last {
				received := nc.Stats().InMsgs
				replay := reader.Replay(q)
				b, err := replay.Next(t.Context(), history.MaxBatch)
				if err != nil || len(b.Messages) != last || !b.Done || replay.HasOlder() != (page < stored/last-1) {
					t.Fatalf("page %d: %d statuses, done %t, older %t, %v", page, len(b.Messages), b.Done, replay.HasOlder(), err)
				}
				// This includes what the search has read in excess, and two messages for each count.
				if got := nc.Stats().InMsgs - received; got >= 2*last {
					t.Errorf("page %d: received %d messages for %d statuses", page, got, last)
				}
				q.Before = b.Messages[0].Sequence
			}
		})
	}
}
