package directory_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

func TestFailingConversationKeepsFewCallersWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots := directory.NewSlots(32)
		// refused returns how many of 100 concurrent lookups fail without waiting.
		refused := func(result error) int {
			release := make(chan struct{})
			returned := make(chan error, 100)
			for range cap(returned) {
				go func() {
					_, err := slots.Lookup(t.Context(), directory.Query{Conversation: "big"}, func(context.Context, directory.Query) (directory.Reply, error) {
						<-release
						return directory.Reply{}, result
					})
					returned <- err
				}()
			}
			synctest.Wait()
			defer synctest.Wait()
			defer close(release)
			return len(returned)
		}
		before := refused(errors.New("timeout"))
		afterFailure := refused(nil)
		afterSuccess := refused(nil)
		if before != 0 || afterFailure != 96 || afterSuccess != 0 {
			t.Errorf("refused %d at first, %d after a failure and %d after a success", before, afterFailure, afterSuccess)
		}
	})
}
