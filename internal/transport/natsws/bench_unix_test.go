//go:build unix

package natsws_test

import (
	"io"
	"net"
	"strconv"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/natsws"
)

func benchMessage() *fanout.Message {
	return &fanout.Message{
		Subject: "status.c1.engine",
		Header:  []byte("Nats-Sequence: 4711\r\nNats-Time-Stamp: 2024-01-19T12:00:00.000000000Z\r\nNats-Last-Sequence: 4710\r\n"),
		Data:    []byte(`{"category":"engine","text":"Processing the query, step 2 of 3","timestamp":"2024-01-19T12:00:00Z","metadata":{"step":2,"total_steps":3,"tool":"search"}}`),
	}
}

// BenchmarkEncode encodes the frame that all sockets with the same sid share.
func BenchmarkEncode(b *testing.B) {
	m := benchMessage()
	b.ReportAllocs()
	for b.Loop() {
		natsws.Encode(m, "1")
	}
}

// BenchmarkDeliver writes each message to 1,000 sockets with a few different sids. "tcp" uses
// loopback sockets that are drained in the same process. "drop" uses datagram sockets whose
// receiver's buffer is full, which minimizes kernel work and exposes the gateway's own cost.
// The "floor" variants are baselines that only call write(2).
func BenchmarkDeliver(b *testing.B) {
	const sockets, sids = 1000, 4
	for _, kind := range []struct {
		name string
		open func(b *testing.B, n int) []net.Conn
	}{{"drop", openDrop}, {"tcp", openTCP}} {
		b.Run(kind.name+"/floor", func(b *testing.B) {
			var fds []int
			for _, conn := range kind.open(b, sockets) {
				fds = append(fds, fdOf(b, conn))
			}
			frame := natsws.Encode(benchMessage(), "1")
			b.ReportAllocs()
			for b.Loop() {
				for _, fd := range fds {
					_, _ = syscall.Write(fd, frame)
				}
			}
			reportDeliveries(b, sockets)
		})
		b.Run(kind.name+"/gateway", func(b *testing.B) {
			all := receivers(b, fakeAuthorizer{}, kind.open(b, sockets), func(i int) string { return strconv.Itoa(1 + i%sids) })
			b.ReportAllocs()
			for b.Loop() {
				m := benchMessage()
				for _, r := range all {
					r.Deliver(m, nil)
				}
			}
			reportDeliveries(b, sockets)
		})
	}
}

func reportDeliveries(b *testing.B, sockets int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(sockets), "ns/delivery")
}

// openTCP opens loopback connections and drains their client ends.
func openTCP(b *testing.B, n int) []net.Conn {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(b, err)
	defer listener.Close()
	var conns []net.Conn
	for range n {
		clientConn, err := net.Dial("tcp", listener.Addr().String())
		testkit.Must(b, err)
		serverConn, err := listener.Accept()
		testkit.Must(b, err)
		conns = append(conns, serverConn)
		done := make(chan struct{})
		go func() {
			defer close(done)
			_, _ = io.Copy(io.Discard, clientConn)
		}()
		b.Cleanup(func() {
			_ = serverConn.Close()
			<-done
			_ = clientConn.Close()
		})
	}
	return conns
}

// openDrop opens UDP sockets whose receiver never reads.
func openDrop(b *testing.B, n int) []net.Conn {
	sink, err := net.ListenPacket("udp", "127.0.0.1:0")
	testkit.Must(b, err)
	b.Cleanup(func() { _ = sink.Close() })
	var conns []net.Conn
	for range n {
		conn, err := net.Dial("udp", sink.LocalAddr().String())
		testkit.Must(b, err)
		b.Cleanup(func() { _ = conn.Close() })
		conns = append(conns, conn)
	}
	return conns
}

func fdOf(b *testing.B, conn net.Conn) (fd int) {
	raw, err := conn.(syscall.Conn).SyscallConn()
	testkit.Must(b, err)
	testkit.Must(b, raw.Control(func(f uintptr) { fd = int(f) }))
	return fd
}
