package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// A server that ends leaves it to the background to remove the files of a stream that was
// deleted, and the next one may begin meanwhile.
func TestCheckFilesIgnoresConcurrentlyRemovedStream(t *testing.T) {
	t.Parallel()
	f := storeDir{Dir: t.TempDir(), Status: "STATUS", State: "STATE"}
	streams := filepath.Join(f.Dir, "jetstream", f.State, "streams")
	if err := os.MkdirAll(streams, 0o700); err != nil {
		t.Fatal(err)
	}
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() { // ends with stop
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
			_ = os.RemoveAll(stream) // a probe may be in it just now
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
