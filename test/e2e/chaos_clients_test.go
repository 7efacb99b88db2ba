package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// chaosLog collects the reports of all clients in the chaos test.
type chaosLog struct {
	mu         sync.Mutex // guards the fields below
	clients    map[string]*chaosClient
	newest     map[string]map[string]uint64 // client → subject → highest status number
	ready      map[string]bool
	reconnects int

	timelines map[string]*timeline
	latest    map[string]time.Time // client → time of its last status
	silence   time.Duration        // longest interval between two statuses, over all clients
}

func newChaosLog(clients []*chaosClient) *chaosLog {
	l := &chaosLog{clients: map[string]*chaosClient{}, newest: map[string]map[string]uint64{}, ready: map[string]bool{}, latest: map[string]time.Time{}, timelines: map[string]*timeline{}}
	for _, c := range clients {
		c.got, c.gaps = map[string][]arrival{}, map[string]uint64{}
		l.clients[c.name], l.newest[c.name], l.timelines[c.name] = c, map[string]uint64{}, &timeline{}
	}
	return l
}

// clientReport is one event reported by a client: a status, a gap, readiness, a reconnect or an
// error.
type clientReport struct {
	Client      string `json:"client"`
	Subject     string `json:"subject"`
	N           uint64 `json:"n"`
	Seq         uint64 `json:"seq"`
	First       uint64 `json:"first"` // for a gap, the first available sequence
	Ready       bool   `json:"ready"`
	Reconnected bool   `json:"reconnected"`
	Violation   string `json:"wrong"`
}

func (l *chaosLog) add(s clientReport) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.clients[s.Client]
	switch {
	case c == nil:
		return fmt.Errorf("there is no client %q", s.Client)
	case s.Violation != "":
		c.errors = append(c.errors, s.Violation)
	case s.Ready:
		l.ready[s.Client] = true
	case s.Reconnected:
		l.reconnects++
		l.timelines[s.Client].addReconnect()
	case s.First > 0:
		c.gaps[s.Subject] = max(c.gaps[s.Subject], s.First)
	default:
		now := time.Now()
		if last, ok := l.latest[s.Client]; ok {
			l.silence = max(l.silence, now.Sub(last))
		}
		l.latest[s.Client] = now
		c.got[s.Subject] = append(c.got[s.Subject], arrival{n: s.N, seq: s.Seq})
		if newest := l.newest[s.Client][s.Subject]; s.N > newest+1 {
			l.timelines[s.Client].addSkip(s.Subject, newest, s.N)
		}
		l.newest[s.Client][s.Subject] = max(l.newest[s.Client][s.Subject], s.N)
	}
	return nil
}

// resetSilence restarts the measurement of the longest silence.
func (l *chaosLog) resetSilence() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silence = 0
}

func (l *chaosLog) longestSilence() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.silence
}

func (l *chaosLog) allReady() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ready) == len(l.clients)
}

// lagging describes each client that has neither received the last status of one of its
// subjects nor been told about a gap that covers it.
func (l *chaosLog) lagging(acked map[string][]uint64) (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, c := range l.clients {
		for _, subject := range c.subjects {
			last := len(acked[subject])
			if has := l.newest[name][subject]; last > 0 && has < uint64(last) && acked[subject][last-1] >= c.gaps[subject] {
				all = append(all, fmt.Sprintf("%s has %d of %d of %s", name, has, last, subject))
				break
			}
		}
	}
	return all
}

// clientErrors returns the errors that the clients have reported.
func (l *chaosLog) clientErrors() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, c := range l.clients {
		for _, text := range c.errors {
			all = append(all, name+": "+text)
		}
	}
	return all
}

// plannedClient is the configuration of one client of a Node.js test program.
type plannedClient struct {
	Name          string              `json:"name"`
	Token         string              `json:"token"`
	URL           string              `json:"url,omitempty"`           // overrides the plan's URL
	Library       string              `json:"library,omitempty"`       // for a plain NATS client
	Subjects      []string            `json:"subjects,omitempty"`      // for a plain NATS client
	Covered       map[string][]string `json:"covered"`                 // subjects matched by each wildcard in Subjects
	Conversations map[string][]string `json:"conversations,omitempty"` // for @statuswire/client, with their categories
	Quick         bool                `json:"quick,omitempty"`         // for @statuswire/client: reconnect faster than the default
}

// startNodeClients runs a program from test/node with the given clients until the test ends,
// and adds its reports to log.
func startNodeClients(t *testing.T, log *chaosLog, program, url string, clients []plannedClient) {
	t.Helper()
	plan, err := json.Marshal(map[string]any{"url": url, "clients": clients})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "plan.json")
	if err := os.WriteFile(file, plan, 0o600); err != nil {
		t.Fatal(err)
	}
	startNode(t, func(from io.Reader) error { return readClients(from, log) }, program, file)
}

func readClients(from io.Reader, log *chaosLog) error {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var s clientReport
		if err := json.Unmarshal(lines.Bytes(), &s); err != nil {
			return fmt.Errorf("%q: %w", lines.Text(), err)
		}
		if err := log.add(s); err != nil {
			return err
		}
	}
	return lines.Err()
}
