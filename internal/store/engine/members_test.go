package engine_test

import (
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

func TestRemoveMemberFailsOnStandaloneServer(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	if err := e.RemoveMember(t.Context(), "n1"); !errors.Is(err, engine.ErrNotDataNode) {
		t.Error(err)
	}
}
