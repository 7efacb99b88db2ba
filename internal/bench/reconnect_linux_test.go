//go:build bench

package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// newTestClient returns a client in the given state, a function that passes server frames to it,
// and the first message that it sends.
func newTestClient(protocol recoveryProtocol, position uint64, next, backlogEnd int64) (*reconnectClient, func(frames ...string) error, string) {
	c := newClientGroup(1, 1, protocol).list[0]
	c.dialedAt, c.position, c.backlogEnd = time.Now(), position, backlogEnd
	c.next.Store(next)
	hello, feed := protocol.open(c)
	return c, func(frames ...string) error {
		for _, f := range frames {
			if err := feed(serverFrame(f)); err != nil {
				return err
			}
		}
		return nil
	}, string(hello)
}

func serverFrame(body string) []byte {
	return append([]byte{0x82, 126, byte(len(body) >> 8), byte(len(body))}, body...)
}

// hmsg returns the HMSG operation that Statuswire sends for the status with the given number.
func hmsg(sid string, number int) string {
	sequence, last := sequenceHeaders(number, 1)
	header := "NATS/1.0\r\nNats-Last-Sequence: " + last + "\r\nNats-Sequence: " + sequence + "\r\n\r\n"
	body := string(appendStatus(nil, 0, number))
	return fmt.Sprintf("HMSG status.bench0.engine %s %d %d\r\n%s%s\r\n", sid, len(header), len(header)+len(body), header, body)
}

func TestHistoryClientBuffersLiveStatusesUntilHistoryEnds(t *testing.T) {
	end := "NATS/1.0 204 EOB\r\nStatus-Count: 2\r\n\r\n"
	historyReply := func(end string) string {
		return fmt.Sprintf("HMSG %s 2 %d %d\r\n%s\r\n", inbox, len(end), len(end), end)
	}
	client, feed, hello := newTestClient(&natsRecovery{tokens: []string{"t"}, history: true}, 3, 3, 5)
	if !strings.Contains(hello, "\r\nPUB edge.bench0.history "+inbox+" ") || !strings.Contains(hello, `"after":3`) {
		t.Fatalf("unexpected first message %q", hello)
	}
	if err := feed(hmsg("1", 5), hmsg("2", 3), hmsg("2", 4)); err != nil {
		t.Fatal(err)
	}
	if client.next.Load() != 5 || !client.hasReconnected() {
		t.Fatalf("next status %d, reconnected: %v", client.next.Load(), client.hasReconnected())
	}
	if err := feed(hmsg("1", 6), historyReply(end), hmsg("1", 7)); err != nil {
		t.Fatal(err)
	}
	if client.next.Load() != 8 || client.group.duplicates.Load() != 0 || client.position != 8 {
		t.Fatalf("next status %d after sequence %d, %d duplicates", client.next.Load(), client.position, client.group.duplicates.Load())
	}
	for name, line := range map[string]string{
		"truncated": "NATS/1.0 204 EOB\r\nStatus-Truncated: 9\r\n\r\n",
		"more":      "NATS/1.0 204 EOB\r\nStatus-More: true\r\n\r\n",
		"rejected":  "NATS/1.0\r\nNats-Service-Error: no\r\nNats-Service-Error-Code: 429\r\n\r\n",
	} {
		_, feed, _ := newTestClient(&natsRecovery{tokens: []string{"t"}, history: true}, 3, 3, 5)
		if err := feed(historyReply(line)); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestPositionClientCatchesUpAtPongWithoutRequest(t *testing.T) {
	protocol := &natsRecovery{tokens: []string{"t"}, history: true, subAfter: true}
	client, _, _ := newTestClient(protocol, 3, 3, 5)
	client.epoch = "xy"
	hello, feed := protocol.open(client)
	if !strings.HasSuffix(string(hello), ` 1 AFTER {"epoch":"xy","after":0,"seen":{"engine":3}}`+"\r\nPING\r\n") {
		t.Fatalf("unexpected first message %q", hello)
	}
	for _, frame := range []string{hmsg("1", 3), hmsg("1", 4), "PONG\r\n"} {
		if err := feed(serverFrame(frame)); err != nil || client.hasReconnected() != (frame == "PONG\r\n") {
			t.Fatalf("after %q: %v, reconnected: %v", frame, err, client.hasReconnected())
		}
	}
}

func TestResumeClientKeepsNameAndCountsDuplicates(t *testing.T) {
	client, feed, hello := newTestClient(&natsRecovery{tokens: []string{"t"}}, 3, 3, 5)
	if strings.Contains(hello, "PUB") || !strings.Contains(hello, fmt.Sprintf(`"name":%q`, client.name)) || len(client.name) < 20 {
		t.Fatalf("unexpected first message %q", hello)
	}
	if err := feed("PONG\r\n", hmsg("1", 2), hmsg("1", 3)); err != nil || client.hasReconnected() {
		t.Fatalf("%v, reconnected: %v", err, client.hasReconnected())
	}
	if err := feed(hmsg("1", 4)); err != nil || !client.hasReconnected() || client.group.duplicates.Load() != 1 {
		t.Fatalf("%v, reconnected: %v, %d duplicates", err, client.hasReconnected(), client.group.duplicates.Load())
	}
	if err := feed(hmsg("1", 6)); err == nil {
		t.Fatal("no error for a skipped status")
	}
}

func TestCentrifugoClientRecoversMissedStatuses(t *testing.T) {
	publication := func(number int) string {
		return fmt.Sprintf(`{"offset":%d,"data":%s}`, number+1, appendStatus(nil, 0, number))
	}
	d := &centrifugoRecovery{tokens: []string{"t"}}
	client, feed, hello := newTestClient(d, 0, 0, 0)
	if strings.Contains(hello, "recover") {
		t.Fatalf("unexpected first message %q", hello)
	}
	err := feed(`{"id":1,"connect":{"ping":25}}`+"\n"+`{"id":2,"subscribe":{"recoverable":true,"epoch":"xy"}}`, `{"push":{"channel":"bench0","pub":`+publication(0)+`}}`)
	if err != nil || client.next.Load() != 1 || !client.hasReconnected() {
		t.Fatalf("%v, status %d is next", err, client.next.Load())
	}
	client.backlogEnd = 3
	client.caughtUp.Store(0)
	secondHello, feedAfterReconnect := d.open(client)
	if !strings.Contains(string(secondHello), `"recover":true,"epoch":"xy","offset":1`) {
		t.Fatalf("unexpected first message %q", secondHello)
	}
	reply := `{"id":2,"subscribe":{"epoch":"xy","offset":3,"was_recovering":true,"recovered":true,"publications":[` + publication(1) + "," + publication(2) + `]}}`
	if err := feedAfterReconnect(serverFrame(reply)); err != nil || client.next.Load() != 3 || client.caughtUp.Load() == 0 {
		t.Fatalf("%v, status %d is next", err, client.next.Load())
	}
	_, feedAfterReconnect = d.open(client)
	client.caughtUp.Store(0)
	if err := feedAfterReconnect(serverFrame(`{"id":2,"subscribe":{"epoch":"zz","offset":1,"was_recovering":true}}`)); err != nil || !client.lost.Load() || client.caughtUp.Load() != 0 || client.epoch != "zz" {
		t.Fatalf("%v, %+v", err, client.lost.Load())
	}
	if err := feedAfterReconnect(serverFrame(`{"id":2,"error":{"code":103}}`)); err == nil {
		t.Fatal("no error")
	}
}

func TestStormOptionsRejectInvalidValues(t *testing.T) {
	good := DefaultStorm()
	good.Statuswire, good.Centrifugo = "x", "y"
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*StormOptions){
		"no servers":                func(o *StormOptions) { o.Contenders = nil },
		"no binary":                 func(o *StormOptions) { o.Statuswire = "" },
		"no Centrifugo binary":      func(o *StormOptions) { o.Centrifugo = "" },
		"no clients":                func(o *StormOptions) { o.Clients = 0 },
		"too many clients per user": func(o *StormOptions) { o.Subjects = 10 },
		"no missed statuses":        func(o *StormOptions) { o.Missed = 0 },
		"no rounds":                 func(o *StormOptions) { o.Rounds = 0 },
		"negative rest":             func(o *StormOptions) { o.Rest = -1 },
		"negative live rate":        func(o *StormOptions) { o.Live = -1 },
	} {
		o := good
		o.Contenders = slices.Clone(good.Contenders)
		change(&o)
		if o.Validate() == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
