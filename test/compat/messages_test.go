//go:build compat

package compat

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var recordMessages = flag.Bool("record-messages", false, "record the current messages as those of the latest release")

const recording = "testdata/messages.json"

// messagePair is a message as the latest release sent it and as it is sent now.
type messagePair struct {
	Name   string      `json:"name"`
	Before wireMessage `json:"before"`
	Now    wireMessage `json:"now"`
	IsNew  bool        `json:"isNew"` // the release never sent Before
}

// messagePairs pairs each sample with its recording. A message that the release did not have is
// paired with itself without the code.
func messagePairs(t *testing.T) (pairs []messagePair) {
	samples := messageSamples(t)
	var recorded map[string]wireMessage
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, recording)), &recorded))
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		_, isRecorded := recorded[name]
		pairs = append(pairs, messagePair{name, cmp.Or(recorded[name], samples[name].plain), samples[name].sent, !isRecorded})
	}
	return pairs
}

func record(t *testing.T, samples map[string]messageSample) {
	var lines []string
	for name, sample := range samples {
		data, err := json.Marshal(sample.sent)
		testkit.Must(t, err)
		lines = append(lines, fmt.Sprintf("%q: %s", name, data))
	}
	slices.Sort(lines)
	testkit.Must(t, os.WriteFile(recording, []byte("{\n"+strings.Join(lines, ",\n")+"\n}\n"), 0o644))
}

// Not parallel, because it may write what another test reads.
func TestClientsClassifyEveryMessageAsBefore(t *testing.T) {
	if *recordMessages {
		record(t, messageSamples(t))
	}
	data, err := json.Marshal(messagePairs(t))
	testkit.Must(t, err)
	_, err = output(".", "node", "messages.mjs", tempFile(t, "messages.json", string(data)), latest.Source(t))
	testkit.Must(t, err)
}

func TestNATSGoReactsToEveryErrLineAsBefore(t *testing.T) {
	t.Parallel()
	for _, p := range messagePairs(t) {
		if p.Now.Line == "" {
			continue
		}
		if before, now := natsGoReaction(t, p.Before.Line), natsGoReaction(t, p.Now.Line); before != now {
			t.Errorf("%q: %s, was %s", p.Now.Line, now, before)
		}
	}
}

// pipeDialer gives nats.go one end of a pipe as its connection.
type pipeDialer chan net.Conn

func (d pipeDialer) Dial(string, string) (net.Conn, error) {
	if conn, ok := <-d; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// natsGoReaction sends an -ERR to a subscribed nats.go client and describes its state afterwards.
func natsGoReaction(t *testing.T, line string) string {
	client, server := net.Pipe()
	defer server.Close()
	dialer := make(pipeDialer, 1)
	dialer <- client
	close(dialer)
	handled := make(chan struct{})
	go func() {
		defer close(handled)
		fmt.Fprint(server, "INFO {\"max_payload\":1024}\r\n")
		for in := bufio.NewScanner(server); in.Scan(); {
			switch op, _, _ := strings.Cut(in.Text(), " "); op {
			case "PING":
				fmt.Fprint(server, "PONG\r\n")
			case "SUB":
				fmt.Fprintf(server, "-ERR '%s'\r\nPING\r\n", line)
			case "PONG":
				go func() { _, _ = io.Copy(io.Discard, server) }()
				return
			}
		}
	}()
	nc, err := nats.Connect("nats://127.0.0.1:1", nats.SetCustomDialer(dialer), nats.ReconnectWait(time.Hour), nats.Timeout(time.Minute),
		nats.PermissionErrOnSubscribe(true), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	testkit.Must(t, err)
	defer nc.Close()
	sub, err := nc.QueueSubscribeSync("status.c1.*", "q")
	testkit.Must(t, err)
	<-handled
	_, err = sub.NextMsg(time.Nanosecond)
	return fmt.Sprintf("%v, subscription refused: %v, login refused: %v", nc.Status(),
		errors.Is(err, nats.ErrPermissionViolation), errors.Is(nc.LastError(), nats.ErrAuthorization))
}
