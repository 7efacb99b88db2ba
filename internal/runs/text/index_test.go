package text_test

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs/text"
)

// wantSameTails compares the ends that an index finds with those of all chunks, and counts the chunks read.
func wantSameTails(t *testing.T, chunks []text.Chunk) (read int) {
	t.Helper()
	var index text.Index
	whole := text.NewTails(text.TailBytes)
	for i, c := range chunks {
		index.Add(c, uint64(i), uint64(i+1))
		whole.Add(c)
	}
	tails, ok := index.Ends(uint64(len(chunks))).Read(func(after, upTo uint64, visit func(text.Chunk, uint64)) error {
		for i := after; i < upTo; i++ {
			read++
			visit(chunks[i], i+1)
		}
		return nil
	})
	if !ok {
		t.Fatal("the index does not match its chunks")
	}
	parts, omitted := tails.Parts(text.TailBytes)
	wantParts, wantOmitted := whole.Parts(text.TailBytes)
	if !maps.Equal(parts, wantParts) || !maps.Equal(omitted, wantOmitted) {
		t.Fatalf("the ends differ: %v omitted, want %v", omitted, wantOmitted)
	}
	return read
}

func TestTailOfLongLogReadsFewChunks(t *testing.T) {
	chunks := []text.Chunk{{Parts: map[string]string{"plan": "early and short"}}}
	for range 64 {
		chunks = append(chunks, text.Chunk{Parts: map[string]string{"log": strings.Repeat("ok \n", text.ChunkBytes/4)}})
	}
	if read := wantSameTails(t, chunks); read > 4 {
		t.Errorf("%d chunks were read", read)
	}
}

func TestIndexFindsEndsOfMixedAndReplacedParts(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		var chunks []text.Chunk
		for i := range 1 + random.IntN(60) {
			c := text.Chunk{Parts: map[string]string{}, Length: i + 1, Starts: map[string]int{}}
			for range 2 {
				name := []string{"log", "log", "log", "a", "b"}[random.IntN(5)]
				c.Parts[name] = strings.Repeat(string(rune('é'+i)), random.IntN(3)*random.IntN(10_000))
				if random.IntN(30) == 0 {
					c.Starts[name] = c.Length
				}
			}
			chunks = append(chunks, c)
		}
		wantSameTails(t, chunks)
	}
}

func TestIndexThatMissedChunkHasNoEnds(t *testing.T) {
	var index text.Index
	index.Add(text.Chunk{Parts: map[string]string{"log": "later"}}, 4, 9)
	if ends := index.Ends(9); ends != nil {
		t.Errorf("got %+v", ends)
	}
}
