package checkpoint_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestNextProcessGetsManyLongSavedSubjects(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	subjects := make([]string, 1001)
	for i := range subjects {
		subjects[i] = fmt.Sprintf("status.%0*d.%0*d", status.MaxConversationIDBytes, i, status.MaxCategoryBytes, i)
	}
	_, k := s.startNode(checkpoint.Options{})
	testkit.Must(t, k.SaveSubjects(t.Context(), subjects))
	stop(t, k)
	store, k := s.startNode(checkpoint.Options{})
	if got := k.TakeSavedSubjects(); !slices.Equal(got, subjects) || store.Stats().Keys != 0 {
		t.Errorf("%d of %d subjects, and %d checkpoints", len(got), len(subjects), store.Stats().Keys)
	}
}
