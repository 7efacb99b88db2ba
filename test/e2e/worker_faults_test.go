//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// requestFault rejects a worker's request, or lets it succeed and loses the reply.
type requestFault struct {
	op        string        // "start", "delta", "status", "ask", "update", "release", "end" or "get"
	rejection *status.Error // nil loses the reply
	repeats   bool          // until it is lifted; otherwise once
	lostAs    *status.Error // optional, and only over HTTP; takes the place of the lost reply
	onLoss    func()        // optional; called before the worker can notice the loss

	lifted   atomic.Bool
	injected atomic.Int32
}

func (f *requestFault) recordLoss() {
	if f.onLoss != nil {
		f.onLoss()
	}
	f.injected.Add(1)
}

// requestProxy injects faults into single requests, over HTTP or NATS. proxytest.Proxy, in contrast,
// acts on whole connections.
type requestProxy struct {
	server      atomic.Pointer[statuswire]         // nil while it is down
	unreachable atomic.Int32                       // requests and connections that found it down
	onHTTP      func(r *http.Request, body []byte) // optional; sees each request

	mu     sync.Mutex // guards faults
	faults []*requestFault
}

// inject adds a fault, and fails the test at its end if no request met it.
func (p *requestProxy) inject(t *testing.T, f *requestFault) *requestFault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = append(p.faults, f)
	t.Cleanup(func() {
		if f.injected.Load() == 0 {
			t.Errorf("the fault for %q (rejection: %v) was not injected", f.op, f.rejection)
		}
	})
	return f
}

// faultFor returns the oldest fault for a request, or nil. op is empty if the body determines it.
func (p *requestProxy) faultFor(op string, body []byte) *requestFault {
	var fields struct{ Op string }
	_ = json.Unmarshal(body, &fields) // an array of statuses has no op
	if op = cmp.Or(op, fields.Op, "status"); op == "status" && bytes.Contains(body, []byte(`"append":`)) {
		op = "delta"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.faults {
		if f.op == op && f.lifted.CompareAndSwap(false, !f.repeats) {
			return f
		}
	}
	return nil
}

// listenHTTP returns the proxy's URL. A lost reply closes the connection.
func (p *requestProxy) listenHTTP(t *testing.T) string {
	const run = " /v1/conversations/{c}/runs/{run}"
	mux := http.NewServeMux()
	for pattern, op := range map[string]string{
		"PUT" + run: "start", "GET" + run: "get", "POST" + run + "/heartbeat": "heartbeat",
		"PUT" + run + "/questions/{q}": "ask", "POST" + run + "/end": "end", "/": "",
		"PATCH" + run: "update", "POST" + run + "/release": "release",
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if !p.forwardHTTP(w, r, op) {
				panic(http.ErrAbortHandler)
			}
		})
	}
	front := httptest.NewServer(mux)
	t.Cleanup(func() { front.Config.Close() }) // front.Close would wait for long polls
	return front.URL
}

func (p *requestProxy) forwardHTTP(w http.ResponseWriter, r *http.Request, op string) (replied bool) {
	s := p.server.Load()
	if s == nil {
		p.unreachable.Add(1)
		return false
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return false
	}
	if p.onHTTP != nil {
		p.onHTTP(r, body)
	}
	f := p.faultFor(op, body)
	if f != nil && f.rejection != nil {
		f.injected.Add(1)
		httpapi.Fail(w, r, f.rejection)
		return true
	}
	request, err := http.NewRequestWithContext(r.Context(), r.Method, s.HTTP+r.RequestURI, bytes.NewReader(body))
	if err != nil {
		return false
	}
	request.Header = r.Header
	reply, err := s.client().Do(request)
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	if f != nil && reply.StatusCode == http.StatusOK {
		f.recordLoss()
		if f.lostAs != nil {
			httpapi.Fail(w, r, f.lostAs)
		}
		return f.lostAs != nil
	}
	maps.Copy(w.Header(), reply.Header)
	w.WriteHeader(reply.StatusCode)
	_, err = io.Copy(w, reply.Body)
	return err == nil
}

// listenNATS returns the proxy's URL. A lost reply leaves the connection open.
func (p *requestProxy) listenNATS(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.forwardNATS(client)
		}
	}()
	return "nats://" + listener.Addr().String()
}

func (p *requestProxy) forwardNATS(client net.Conn) {
	defer client.Close()
	s := p.server.Load()
	if s == nil {
		p.unreachable.Add(1)
		return
	}
	server, err := net.Dial("tcp", strings.TrimPrefix(s.NATS, "nats://"))
	if err != nil {
		return
	}
	var toLose sync.Map // faults by reply subject
	go filterNATS(client, server, func(line []string, payload []byte) bool {
		if payload == nil {
			return true
		}
		f, found := toLose.Load(line[1])
		if !found || status.ErrorOf(payload) != nil {
			return true
		}
		f.(*requestFault).recordLoss()
		return false
	})
	var inboxSID string // a publisher has no other subscription
	filterNATS(server, client, func(line []string, payload []byte) bool {
		if line[0] == "SUB" {
			inboxSID = line[len(line)-1]
		}
		if payload == nil {
			return true
		}
		if line[0] == "HPUB" {
			_, payload, _ = bytes.Cut(payload, []byte("\r\n\r\n"))
		}
		switch f, inbox := p.faultFor("", payload), line[2]; {
		case f == nil:
		case f.rejection == nil:
			toLose.Store(inbox, f)
		default:
			f.injected.Add(1)
			client.Write(natsproto.AppendMsg(nil, natsproto.Msg{Subject: inbox, SID: inboxSID, Payload: f.rejection.Response()}))
			return false
		}
		return true
	})
}

// filterNATS copies the operations that pass, and closes to at the end. pass gets the fields of
// the control line, and the payload with its headers if the operation is a message.
func filterNATS(to, from net.Conn, pass func(line []string, payload []byte) bool) {
	defer to.Close()
	reader := bufio.NewReader(from)
	for {
		raw, err := reader.ReadBytes('\n')
		if err != nil {
			return
		}
		line := strings.Fields(string(raw))
		var payload []byte
		if verb := strings.TrimPrefix(line[0], "H"); verb == "PUB" || verb == "MSG" {
			size, _ := strconv.Atoi(line[len(line)-1])
			payload = make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(reader, payload); err != nil {
				return
			}
		}
		if pass(line, payload) {
			to.Write(append(raw, payload...)) // the other direction notices a closed connection
		}
	}
}
