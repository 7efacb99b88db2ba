package journal

import (
	"math/rand"
	"strings"
	"testing"
	"testing/quick"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// Random values fill every field, so this also fails if appendJSON lacks a new one.
func TestEntriesAreEncodedAsByReflection(t *testing.T) {
	// JSON allows both spellings of these two, and only Encode escapes them.
	separators := strings.NewReplacer(`\u2028`, "\u2028", `\u2029`, "\u2029")
	isEqual := func(random []Entry) bool {
		entries := append(random, Entry{})
		want, err := strictjson.Encode(entries)
		return err == nil && string(AppendEntries(nil, entries)) == separators.Replace(string(want))
	}
	if err := quick.Check(isEqual, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
