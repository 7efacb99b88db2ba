package text_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/text"
)

func TestTailsAreEndsThatFit(t *testing.T) {
	pieces := []string{"a", "<é>", "😀", "\n", "\x1b[0m", `"\`, "\u2028"}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		limit := 100 + random.IntN(400)
		tails, whole := text.NewTails(limit), map[string]string{"short": "ok\nyes"}
		tails.Add(text.Chunk{Parts: whole})
		for range random.IntN(20) {
			name, added := []string{"log", "answer"}[random.IntN(2)], strings.Repeat(pieces[random.IntN(len(pieces))], random.IntN(200))
			chunk := text.Chunk{Parts: map[string]string{name: added}}
			if random.IntN(8) == 0 { // a replacement
				chunk.Length, chunk.Starts, whole[name] = 1, map[string]int{name: 1}, ""
			}
			tails.Add(chunk)
			whole[name] += added
		}
		parts, omitted := tails.Parts(limit)
		for name, all := range whole {
			if end := parts[name]; all[omitted[name]:] != end || !utf8.ValidString(end) || end == "" && all != "" {
				t.Fatalf("seed %d: %s is %q after %d bytes of %q", seed, name, end, omitted[name], all)
			}
			encoded, _ := strictjson.Encode(parts[name])
			limit -= len(encoded) - len(`""`)
		}
		if limit < 0 || omitted["short"] != 0 {
			t.Fatalf("seed %d: %d bytes are left, and %v omitted", seed, limit, omitted)
		}
	}
}
