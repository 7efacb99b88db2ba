package sendqueue_test

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

func TestQueuedFrameSurvivesBufferReuse(t *testing.T) {
	conn, client := net.Pipe()
	defer conn.Close()
	defer client.Close()
	out := newOutbox(conn, 1<<20, testkit.WaitLimit)
	var tally sendqueue.Tally
	var want []byte
	for i := range 100 {
		encode := func(dst []byte) []byte { return fmt.Appendf(dst, "frame %d;", i) }
		want = encode(want)
		if i%2 == 0 {
			out.DeliverUnshared(&tally, false, encode)
		} else if !out.DeliverUnsharedBatch(&tally, 1, encode) {
			t.Fatal("the batch was not accepted")
		}
	}
	testkit.Must(t, client.SetReadDeadline(time.Now().Add(testkit.WaitLimit)))
	got := make([]byte, len(want))
	_, err := io.ReadFull(client, got)
	testkit.Must(t, err)
	if delivered, _ := out.Counts(&tally); string(got) != string(want) || delivered != 100 {
		t.Errorf("%d delivered: %s", delivered, got)
	}
}
