//go:build bench

package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestEnvCloseStopsInReverseOrderAndRemovesDirectory(t *testing.T) {
	e, err := newEnv(func() error { return nil }, nil)
	testkit.Must(t, err)
	var order []int
	e.onStop(func() { order = append(order, 1) })
	e.onStop(func() { order = append(order, 2) })
	e.stop()
	e.close(&err)
	if _, statErr := os.Stat(e.dir); err != nil || !errors.Is(statErr, fs.ErrNotExist) || !slices.Equal(order, []int{2, 1}) {
		t.Errorf("close: %v, stat: %v, cleanup order %v", err, statErr, order)
	}
}

func TestPublishUntilDoneNumbersStatusesPerSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 250*time.Millisecond)
		defer cancel()
		counts, got := []int{5, 0}, ""
		testkit.Must(t, publishUntilDone(ctx, 10, counts, func(subject, number int) error {
			got += fmt.Sprintf("%d:%d ", subject, number)
			return nil
		}))
		if got != "0:5 1:0 0:6 " || !slices.Equal(counts, []int{7, 1}) {
			t.Errorf("published %q, counts %v", got, counts)
		}
	})
}
