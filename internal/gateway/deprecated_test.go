package gateway

import "testing"

func TestDeprecatedMaxLinksSetsMaxVerdicts(t *testing.T) {
	t.Parallel()
	old, current := DefaultOptions(), DefaultOptions()
	old.MaxLinks, current.MaxVerdicts = 3, 3
	for i, o := range []Options{{MaxLinks: 3}, old, current, {MaxVerdicts: 3, MaxLinks: 7}} {
		if got := o.withDefaults().accessOptions().MaxConcurrentDecisions; got != 3 {
			t.Errorf("case %d: MaxVerdicts is %d, want 3", i, got)
		}
	}
}

func TestControlLineAboveMaximumIsCapped(t *testing.T) {
	t.Parallel()
	o := Options{MaxControlLineBytes: 1 << 20}
	if got, err := o.withDefaults().socketOptions().MaxControlLineBytes, o.Validate(); err != nil || got != MaxLineBytes {
		t.Errorf("got %d and error %v, want %d", got, err, MaxLineBytes)
	}
}
