package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// A stopped server may still be removing a deleted stream's files in the background when the
// next one starts.
func TestCheckFilesIgnoresConcurrentlyRemovedStream(t *testing.T) {
	t.Parallel()
	f := storeDir{Dir: t.TempDir(), Status: "STATUS", State: "STATE"}
	streams := filepath.Join(f.Dir, "jetstream", f.State, "streams")
	if err := os.MkdirAll(streams, 0o700); err != nil {
		t.Fatal(err)
	}
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() { // exits when stop is closed
		defer close(ended)
		for n := 0; ; n++ {
			select {
			case <-stop:
				return
			default:
			}
			stream := filepath.Join(streams, fmt.Sprint(".MARKS", n))
			if err := os.MkdirAll(filepath.Join(stream, "msgs"), 0o700); err != nil {
				t.Error(err)
			}
			_ = os.WriteFile(filepath.Join(stream, "msgs", "1.blk"), nil, 0o600)
			_ = os.RemoveAll(stream) // may fail while CheckFiles has a probe file in it
		}
	}()
	for range 300 {
		if err := f.CheckFiles(t.Context(), func(error) {}); err != nil {
			t.Error(err)
			break
		}
	}
	close(stop)
	<-ended
}
