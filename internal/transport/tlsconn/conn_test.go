package tlsconn_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connPair returns both ends of a TLS connection after the handshake, with the server's end
// taken over.
func connPair(t *testing.T, version uint16) (*tlsconn.Conn, *tls.Conn) {
	t.Helper()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	cert, err := tls.LoadX509KeyPair(ca.Write(t, dir, "127.0.0.1"))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	config := ca.Client()
	config.MinVersion, config.MaxVersion = version, version
	tcpConn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	client := tls.Client(tcpConn, config)
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server := tlsconn.Server(accepted, &tls.Config{Certificates: []tls.Certificate{cert}})
	done := make(chan error, 1)
	go func() { done <- client.Handshake() }()
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	conn, ok := tlsconn.TakeOver(server)
	if !ok {
		t.Fatal("not taken over")
	}
	t.Cleanup(func() { conn.Close(); tcpConn.Close() })
	return conn, client
}

func forEachTLSVersion(t *testing.T, test func(t *testing.T, c *tlsconn.Conn, client *tls.Conn)) {
	for name, version := range map[string]uint16{"1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13} {
		t.Run("TLS "+name, func(t *testing.T) {
			c, client := connPair(t, version)
			test(t, c, client)
		})
	}
}

func TestEncryptReturnsCiphertextWithoutSending(t *testing.T) {
	forEachTLSVersion(t, func(t *testing.T, c *tlsconn.Conn, client *tls.Conn) {
		text := bytes.Repeat([]byte("a status "), 20_000) // more than one record
		before := []byte("what stands before")
		b, err := c.Encrypt(bytes.Clone(before), text)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.HasPrefix(b, before) || bytes.Contains(b, []byte("a status")) {
			t.Error("not appended, or not encrypted")
		}
		client.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := client.Read(make([]byte, 1)); err == nil {
			t.Error("Encrypt sent the data itself")
		}
		client.SetReadDeadline(time.Time{})
		go func() { // exits when the connection closes
			_, _ = c.RawConn().Write(b[len(before):])
			_, _ = c.Write([]byte("and this"))
			_ = c.CloseWrite()
		}()
		got, err := io.ReadAll(client)
		if err != nil || string(got) != string(text)+"and this" {
			t.Errorf("%d of %d bytes, %v", len(got), len(text), err)
		}
	})
}

func TestReadWorksAfterTimeout(t *testing.T) {
	forEachTLSVersion(t, func(t *testing.T, c *tlsconn.Conn, client *tls.Conn) {
		var b [16]byte
		for range 3 {
			c.SetReadDeadline(time.Now())
			if _, err := c.Read(b[:]); err == nil {
				t.Fatal("Read succeeded without data")
			}
			c.SetReadDeadline(time.Now().Add(10 * time.Second))
			if _, err := client.Write([]byte("ping")); err != nil {
				t.Fatal(err)
			}
			if n, err := c.Read(b[:]); err != nil || string(b[:n]) != "ping" {
				t.Fatalf("%q, %v", b[:n], err)
			}
		}
		client.CloseWrite()
		if _, err := c.Read(b[:]); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want EOF", err)
		}
	})
}

// An invalid record causes an alert, which is held until CloseWrite so that Read does not block
// on writing it.
func TestInvalidRecordTriggersAlert(t *testing.T) {
	forEachTLSVersion(t, func(t *testing.T, c *tlsconn.Conn, client *tls.Conn) {
		if _, err := client.NetConn().Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Fatal("junk was read")
		}
		if _, err := c.Encrypt(nil, []byte("more")); err == nil {
			t.Error("Encrypt succeeded after the alert")
		}
		_ = c.CloseWrite()
		_, err := io.ReadAll(client)
		var alert *net.OpError
		if !errors.As(err, &alert) || alert.Op != "remote error" {
			t.Errorf("the client reads %v", err)
		}
	})
}

func TestTakeOverRejectsForeignConnections(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	for _, conn := range []net.Conn{a, tls.Server(a, &tls.Config{})} {
		if _, ok := tlsconn.TakeOver(conn); ok {
			t.Errorf("%T", conn)
		}
	}
}

// The crypto/tls client never requests key updates, so the test writes records of the same size
// directly to the capturing connection.
func TestPendingKeyUpdateRepliesAreLimited(t *testing.T) {
	c, _ := connPair(t, tls.VersionTLS13)
	wire := c.NetConn()
	written := 0
	for {
		n, err := wire.Write(make([]byte, 27))
		if err != nil {
			break
		}
		written += n
		if written > 1<<20 {
			t.Fatal("pending data is not limited")
		}
	}
	if _, err := c.Encrypt(nil, []byte("what comes behind")); err != nil {
		t.Errorf("Encrypt at the limit: %v", err)
	}
	if _, err := wire.Write(make([]byte, 27)); err != nil {
		t.Errorf("write after Encrypt cleared the pending data: %v", err)
	}
}
