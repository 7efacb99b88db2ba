package natsws_test

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// countingConn counts the bytes written.
type countingConn struct {
	scriptedConn
	written atomic.Int64
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return len(p), nil
}

// Without a byte budget, a socket with 64 matching subscriptions could turn 3 KB of requests
// into 70 MB of output per second.
func TestLocalRepliesAreRateLimitedByBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in strings.Builder
		in.WriteString("CONNECT {\"auth_token\":\"token\"}\r\n")
		const subs, requests = 20, 70
		for i := range subs {
			fmt.Fprintf(&in, "SUB _INBOX.> %s%d\r\n", strings.Repeat("s", 1000), i)
		}
		for range requests {
			in.WriteString("PUB gateway.subscriptions _INBOX.a 0\r\n\r\n")
		}
		conn := &countingConn{scriptedConn: scriptedConn{chunks: [][]byte{frame(0x82, true, uint64(in.Len()), []byte(in.String()))}}}
		s := newEndpoint(t, fakeAuthorizer{}).NewSocket(conn, websocket.NewReadBuffer(nil, conn), websocket.Handshake{}, netip.AddrPort{}, noSlot{}, "")
		start := time.Now()
		if end := s.ReadAll(); end.Code != 1000 {
			t.Fatalf("%+v", end)
		}
		synctest.Wait()
		const listing = subs * 1000
		bytes, took := conn.written.Load(), time.Since(start)
		if bytes < requests*listing || bytes > requests*5*(listing+2000) {
			t.Errorf("%d bytes for %d replies of %d bytes, want each sent to four subscriptions", bytes, requests, listing)
		}
		if maxSize := 2<<20 + int64(took.Seconds()*(256<<10)); bytes > maxSize {
			t.Errorf("%d bytes within %v, want at most %d", bytes, took, maxSize)
		}
	})
}
