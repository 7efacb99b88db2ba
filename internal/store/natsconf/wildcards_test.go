package natsconf

import (
	"slices"
	"testing"
)

func TestOnlyStatusAndPresencePermissionsGainFullWildcard(t *testing.T) {
	for entry, added := range map[string][]string{
		"status.*.*":          {"status.*.>"},
		"status.c1.* workers": {"status.c1.> workers"},
		"presence.*":          {"presence.>"},
		"status.*.engine":     nil,
		"status.*":            nil,
		"presence.node.*":     nil,
		"orders.*":            nil,
		"":                    nil,
	} {
		want := append([]string{entry}, added...)
		if got := addFullWildcards([]string{entry}); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", entry, got, want)
		}
	}
}
