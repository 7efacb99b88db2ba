// Package answertest streams concurrent answers through the Go library, so that their deltas form batches.
package answertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	// Part is the part that the answers are written to, in the conversation c1.
	Part = "a"

	runsPerWorker = 8
	patience      = 90 * time.Second
)

// Worker writes several answers through one publisher.
type Worker struct {
	t       *testing.T
	batches atomic.Int64
	runs    []answer

	stop    context.CancelFunc
	writing sync.WaitGroup
	written map[string]string // by run; owned by the writer until it has stopped
}

type answer struct {
	*broadcaster.Run
	id string
}

// OverNATS starts a worker on the connection that connect makes with the given options.
func OverNATS(t *testing.T, name string, seed uint64, connect func(...nats.Option) *nats.Conn) *Worker {
	w := &Worker{t: t}
	nc := connect(nats.SetCustomDialer(countingDialer{&w.batches}), func(o *nats.Options) error {
		o.AllowReconnect = true
		o.MaxReconnect = -1
		o.ReconnectWait = 50 * time.Millisecond
		return nil
	})
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{Timeout: patience})
	testkit.Must(t, err)
	w.start(publisher, name, seed)
	return w
}

// OverHTTP starts a worker with a bearer token.
func OverHTTP(t *testing.T, name string, seed uint64, url, token string) *Worker {
	w := &Worker{t: t}
	client := &http.Client{Transport: &http.Transport{DialContext: countingDialer{&w.batches}.DialContext, MaxIdleConnsPerHost: 2 * runsPerWorker}}
	t.Cleanup(client.CloseIdleConnections)
	publisher, err := broadcaster.ConnectWith(url, token, broadcaster.PublisherOptions{Timeout: patience, HTTPClient: client})
	testkit.Must(t, err)
	w.start(publisher, name, seed)
	return w
}

// RunOf returns the run that has written the text of a delta.
func RunOf(text string) string {
	run, _, _ := strings.Cut(text, ":")
	return run
}

func (w *Worker) start(publisher *broadcaster.Publisher, name string, seed uint64) {
	for i := range runsPerWorker {
		id := fmt.Sprint(name, "-", i)
		run, err := publisher.StartRun(w.t.Context(), "c1", id, broadcaster.RunOptions{Timeout: time.Hour})
		testkit.Must(w.t, err)
		w.runs = append(w.runs, answer{run, id})
	}
	var ctx context.Context
	ctx, w.stop = context.WithCancel(w.t.Context())
	w.written = map[string]string{}
	w.writing.Go(func() { w.write(ctx, rand.New(rand.NewPCG(seed, 0))) })
	w.t.Cleanup(w.writing.Wait)
}

func (w *Worker) write(ctx context.Context, random *rand.Rand) {
	endings := []string{" ", "é😀", "\n", `<"\>`}
	for i := 0; pause.For(ctx.Done(), time.Duration(20+random.IntN(60))*time.Millisecond); i++ {
		for _, run := range w.runs {
			token := fmt.Sprint(run.id, ":", i, endings[random.IntN(len(endings))])
			if _, err := io.WriteString(run.BufferedPart(Part), token); err == nil { // End reports an error
				w.written[run.id] += token
			}
		}
	}
}

// Batches returns how many batches the worker has sent.
func (w *Worker) Batches() int64 { return w.batches.Load() }

// Flush waits until the text so far is stored.
func (w *Worker) Flush() (err error) {
	for _, run := range w.runs {
		err = errors.Join(err, run.Flush(w.t.Context()))
	}
	return err
}

// AwaitBatches waits until the text so far is stored, and the worker has sent further batches.
func (w *Worker) AwaitBatches() {
	w.t.Helper()
	testkit.Must(w.t, w.Flush())
	target := w.Batches() + 3
	testkit.Eventually(w.t, "the worker sends batches", func() bool { return w.Batches() >= target })
}

// Stop ends the writing, and returns the text that each run was given.
func (w *Worker) Stop() map[string]string {
	w.stop()
	w.writing.Wait()
	return w.written
}

// Finish is like Stop, but also checks that the server has exactly that text, and completes the runs.
func (w *Worker) Finish() map[string]string {
	w.t.Helper()
	written := w.Stop()
	for _, run := range w.runs {
		stored, err := run.Get(w.t.Context())
		testkit.Must(w.t, err)
		if got := stored.Parts[Part]; got == "" || got != written[run.id] {
			w.t.Errorf("run %s has\n%q, want\n%q", run.id, got, written[run.id])
		}
		testkit.Must(w.t, run.End(w.t.Context(), nil, nil))
	}
	return written
}

// countingDialer counts the batches on its connections.
type countingDialer struct{ batches *atomic.Int64 }

func (d countingDialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

func (d countingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return countingConn{conn, d.batches}, nil
}

type countingConn struct {
	net.Conn
	batches *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(runop.BatchToken)) || bytes.HasPrefix(p, []byte("POST /v1/statuses")) {
		c.batches.Add(1)
	}
	return c.Conn.Write(p)
}
