package directory_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

func TestSpellingKeyMatchesEquivalentIDs(t *testing.T) {
	seen := map[string]string{}
	for _, spellings := range [][]string{
		{"5b2fd4a6-9f8c-4d0e-8a1b-3c6d7e8f9a0b", "5B2FD4A6-9F8C-4D0E-8A1B-3C6D7E8F9A0B", "5b2fd4a69f8c4d0e8a1b3c6d7e8f9a0b", "{5b2f-d4a6-9f8c-4d0e-8a1b-3c6d-7e8f-9a0b}"},
		{"00000000-0000-0000-0000-000000000123", "00000000000000000000000000000123"},
		{"10", "010", "+10", " 10 ", "1_0", "0xA", "0o12", "0b1010", "10.00", "1e1", "1E0001", "100e-1"},
		{"0", "-0", "000"},
		{"9007199254740993", "09007199254740993"},
		{"9007199254740992"},
		{"rene@example.com", "Rene@Example.COM", "rené@example.com", "rene@example.com  "},
		{"c1"}, {"c01"}, {"1e999999999"},
	} {
		key := directory.SpellingKey(spellings[0])
		if other, taken := seen[key]; taken {
			t.Errorf("%q and %q share a key", other, spellings[0])
		}
		seen[key] = spellings[0]
		for _, s := range spellings[1:] {
			if got := directory.SpellingKey(s); got != key {
				t.Errorf("%q has the key %q, want %q", s, got, key)
			}
		}
	}
}
