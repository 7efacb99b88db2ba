package journal

import (
	"bytes"
	"math/rand"
	"testing"
	"testing/quick"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// Random values fill every field, so this also fails if appendJSON lacks a new one.
func TestEntriesAreEncodedAsByReflection(t *testing.T) {
	isEqual := func(random []Entry) bool {
		entries := append(random, Entry{})
		want, err := strictjson.Encode(entries)
		return err == nil && bytes.Equal(AppendEntries(nil, entries), want)
	}
	if err := quick.Check(isEqual, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
