package edge

import "testing"

func TestDeprecatedOptionsApply(t *testing.T) {
	t.Parallel()
	old, current := DefaultOptions(), DefaultOptions()
	old.Workers, old.QueueLength = 3, 5
	current.AtOnce, current.Waiting = 3, 5
	for name, o := range map[string]Options{
		"deprecated only":         {Workers: 3, QueueLength: 5},
		"deprecated over default": old,
		"current over default":    current,
		"current wins":            {AtOnce: 3, Waiting: 5, Workers: 7, QueueLength: 9},
	} {
		if got := o.withDefaults(); got.AtOnce != 3 || got.Waiting != 5 {
			t.Errorf("%s: AtOnce is %d and Waiting %d, want 3 and 5", name, got.AtOnce, got.Waiting)
		}
	}
	if (Options{Workers: -1}).Validate() == nil {
		t.Error("negative Workers are accepted")
	}
}
