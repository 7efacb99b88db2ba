//go:build integration

package kv_test

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// The stream directory is deleted while the server runs, so nothing can be stored until the
// engine has re-created the streams.
func TestLostBucketIsRestoredFromMemory(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	var failing atomic.Bool
	d := startDirectory(t, e, kv.Options{CheckWritable: func() error {
		if failing.Load() {
			return errors.New("stream KV_directory cannot store: it is not there any more")
		}
		return nil
	}})
	for i := range 1500 { // more than the limit on writes in flight
		create(t, d, status.ConversationID(fmt.Sprintf("c%d", i)))
	}
	if err := d.Delete(t.Context(), "c7"); err != nil {
		t.Fatal(err)
	}
	failing.Store(true)
	if err := os.RemoveAll(e.StoreDir()); err != nil {
		t.Fatal(err)
	}
	if recreated, err := e.Restart(t.Context()); err != nil || len(recreated) == 0 {
		t.Fatalf("re-created: %v, %v", recreated, err)
	}
	testkit.Eventually(t, "it is up to date", func() bool { return d.Ready() == nil })
	failing.Store(false)
	other := startDirectory(t, e, kv.Options{}) // loads the stored state
	list, err := other.List(t.Context(), "")
	if err != nil || len(list) != 1499 || hasConversation(other, "c7") || !hasConversation(d, "c0") {
		t.Errorf("%d of 1499 stored, deleted one present: %v, others cached: %v, %v", len(list), hasConversation(other, "c7"), hasConversation(d, "c0"), err)
	}
	create(t, d, "fresh")
}
