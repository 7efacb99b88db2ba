package sendqueue_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

// tlsPair returns both ends of a TLS connection, with the server's end taken over.
func tlsPair(t testing.TB) (*tlsconn.Conn, *tls.Conn) {
	t.Helper()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	cert, err := tls.LoadX509KeyPair(ca.Write(t, dir, "127.0.0.1"))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	tcpConn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	client, server := tls.Client(tcpConn, ca.Client()), tlsconn.Server(accepted, &tls.Config{Certificates: []tls.Certificate{cert}})
	handshakeErr := make(chan error, 1)
	go func() { handshakeErr <- server.Handshake() }()
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	if err := <-handshakeErr; err != nil {
		t.Fatal(err)
	}
	conn, ok := tlsconn.TakeOver(server)
	if !ok {
		t.Fatal("not taken over")
	}
	t.Cleanup(func() { _ = conn.Close(); _ = tcpConn.Close() })
	return conn, client
}

func TestTLSWritesDirectlyAndQueuesRemainderInOrder(t *testing.T) {
	conn, client := tlsPair(t)
	out := newOutbox(conn, 64<<20, time.Minute)
	out.Put([]byte("a"))
	if n := out.Backlog(); n != 0 {
		t.Errorf("%d bytes are queued", n)
	}
	large := bytes.Repeat([]byte("b"), 32<<20)
	out.Put(large)
	if n := out.Backlog(); n == 0 || n >= len(large) {
		t.Errorf("%d of %d bytes are queued", n, len(large))
	}
	out.Put([]byte("c"))
	finished := out.Close([]byte("d"))
	go func() { // exits when the outbox finishes
		<-finished
		_ = conn.CloseWrite()
	}()
	got, err := io.ReadAll(client)
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != len(large)+3 || got[0] != 'a' || !bytes.Equal(got[1:len(got)-2], large) || string(got[len(got)-2:]) != "cd" {
		t.Errorf("%d bytes, the first %q, the last %q", len(got), got[:1], got[len(got)-2:])
	}
}

// Several goroutines write to a client that reads intermittently. Each message must arrive
// intact, and in its writer's order.
func TestTLSConcurrentWritersWithStalledReader(t *testing.T) {
	const writers, messages, size = 4, 3000, 2000
	conn, client := tlsPair(t)
	out := newOutbox(conn, 1<<30, time.Minute)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range messages {
				b := bytes.Repeat([]byte{byte(w)}, size)
				binary.BigEndian.PutUint32(b[1:], uint32(i))
				out.Put(b)
			}
		})
	}
	var next [writers]uint32
	b := make([]byte, size)
	for i := range writers * messages {
		if i%2000 == 1000 {
			all.Wait() // fill the kernel's buffers, so that most data is queued
		}
		if _, err := io.ReadFull(client, b); err != nil {
			t.Fatal(err)
		}
		w, n := b[0], binary.BigEndian.Uint32(b[1:])
		if int(w) >= writers || n != next[w] || b[size-1] != w {
			t.Fatalf("message %d is number %d of writer %d, want number %d", i, n, w, next[w])
		}
		next[w]++
	}
	all.Wait()
	testkit.Eventually(t, "nothing waits", func() bool { return out.Backlog() == 0 })
}

func TestTLSBeginWritesBeforeHeldData(t *testing.T) {
	conn, client := tlsPair(t)
	out := newOutbox(conn, 1<<20, time.Minute)
	out.Hold()
	out.Put([]byte("second "))
	if !out.Begin([]byte("first ")) {
		t.Fatal("not begun")
	}
	finished := out.Close([]byte("last"))
	go func() { // exits when the outbox finishes
		<-finished
		_ = conn.CloseWrite()
	}()
	if got, err := io.ReadAll(client); err != nil || string(got) != "first second last" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestTLSOverflowClosesOutbox(t *testing.T) {
	conn, _ := tlsPair(t)
	var owner countingOwner
	var out sendqueue.Outbox
	out.Init(conn, sendqueue.Limits{MaxBytes: 1 << 20, WriteTimeout: time.Hour}, &owner)
	for range 1000 {
		out.Put(make([]byte, 64<<10))
	}
	if owner.overflows != 1 || out.Backlog() > 1<<20 {
		t.Errorf("owner saw %+v, %d bytes are queued", owner, out.Backlog())
	}
}

// BenchmarkDirect measures a direct write of one typical status, with and without TLS.
func BenchmarkDirect(b *testing.B) {
	message := bytes.Repeat([]byte("m"), 250)
	run := func(b *testing.B, conn net.Conn, client io.Reader) {
		go io.Copy(io.Discard, client) // exits when the connection closes
		out := newOutbox(conn, 64<<20, time.Minute)
		b.ReportAllocs()
		for b.Loop() {
			out.Put(message)
		}
	}
	b.Run("clear", func(b *testing.B) {
		conn, client := tcpPair(b)
		run(b, conn, client)
	})
	b.Run("tls", func(b *testing.B) {
		conn, client := tlsPair(b)
		run(b, conn, client)
	})
}
