package admission

import "testing"

func TestStateAfterEachEvent(t *testing.T) {
	t.Parallel()
	before := [...]State{Open, Outage, Recovering, CheckingDeletions}
	for _, row := range []struct {
		name  string
		event Event
		after [len(before)]State
	}{
		{"StreamDown", StreamDown, [...]State{Outage, Outage, Outage, Outage}},
		{"StreamRecovering", StreamRecovering, [...]State{Recovering, Recovering, Recovering, Recovering}},
		{"StreamUp", StreamUp, [...]State{Open, CheckingDeletions, CheckingDeletions, CheckingDeletions}},
		{"PlainHandedOver", PlainHandedOver, [...]State{CheckingDeletions, Outage, Recovering, CheckingDeletions}},
		{"DeletionsChecked", DeletionsChecked, [...]State{Open, Outage, Recovering, Open}},
		{"NoPlainWaits", NoPlainWaits, [...]State{Open, Open, Open, Open}},
	} {
		for i, state := range before {
			if got := state.After(row.event); got != row.after[i] {
				t.Errorf("%s in state %d gives %d, want %d", row.name, state, got, row.after[i])
			}
		}
	}
}
