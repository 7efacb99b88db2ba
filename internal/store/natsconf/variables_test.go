package natsconf

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestComponentKeysAreNewAtEachStart(t *testing.T) {
	t.Parallel()
	dir, seen := t.TempDir(), map[string]bool{"": true}
	for range 2 {
		set, err := keys.Load(dir)
		testkit.Must(t, err)
		v, err := MakeVariables(set)
		testkit.Must(t, err)
		for _, component := range Components() {
			public := v.public[component.Variable()]
			if seen[public] {
				t.Errorf("%s is missing or was used before", component.Variable())
			}
			seen[public] = true
		}
	}
}
