package sendqueue_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

func TestWriteTimeoutEndsOnlyStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		out := newOutbox(server, 1<<20, 35*time.Second)
		sent := bytes.Repeat([]byte("0123456"), 100_000)
		out.Put(sent[:1000])
		out.Put(sent[1000:])
		var got bytes.Buffer
		for got.Len() < len(sent) {
			time.Sleep(time.Second)
			_, err := io.CopyN(&got, client, 4000)
			testkit.Must(t, err)
		}
		if !bytes.Equal(got.Bytes(), sent) {
			t.Error("the data has changed")
		}

		stalledAt := time.Now()
		out.Put(sent)
		<-out.Finished()
		if took := time.Since(stalledAt); took != 35*time.Second {
			t.Errorf("a stalled reader was closed after %v", took)
		}
	})
}

func TestAnsweredProbesExtendBlockedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proxy, server := net.Pipe()
		out := newOutbox(server, 1<<20, 35*time.Second)
		out.SetProbe(&sendqueue.Probe{Frame: []byte("?")})
		frame := make([]byte, 64<<10)
		for range 3 {
			out.Put(frame)
		}
		_, err := io.CopyN(io.Discard, proxy, 2*int64(len(frame)+1))
		testkit.Must(t, err)

		// The proxy reads no more, while its client works through what the proxy holds.
		stalledAt := time.Now()
		for range 2 {
			time.Sleep(30 * time.Second)
			if !out.ProbeAnswered() {
				t.Fatal("no probe was expected")
			}
		}
		<-out.Finished()
		if took := time.Since(stalledAt); took != 95*time.Second {
			t.Errorf("the client was closed after %v, want 35 s after its last reply", took)
		}
	})
}

func TestProbesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		go func() { _, _ = io.Copy(io.Discard, client) }()
		out := newOutbox(server, 64<<20, time.Minute)
		out.SetProbe(&sendqueue.Probe{Frame: []byte("?")})
		frame := make([]byte, 64<<10)
		for range 2 {
			for range 100 {
				out.Put(frame)
			}
			probes := 0
			for out.ProbeAnswered() {
				probes++
			}
			if probes != 64 {
				t.Errorf("%d probes, want 64", probes)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
