package broadcaster_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

// sentRequests has the run requests that a job's workers have sent over HTTP. A worker repeats a
// request whose reply is slow, so a duplicate can arrive at any later time.
type sentRequests struct {
	mu  sync.Mutex
	all []sentRequest
}

type sentRequest struct {
	*http.Request
	at time.Time
}

type recordingTransport struct {
	http.RoundTripper
	sent *sentRequests
}

func (t recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	sentAt := time.Now()
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil && r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/runs/") {
		t.sent.mu.Lock()
		defer t.sent.mu.Unlock()
		t.sent.all = append(t.sent.all, sentRequest{r.Clone(context.Background()), sentAt})
	}
	return response, err
}

// sendDuplicates sends each request again, and checks that it changes neither the job nor its step.
func (d *delivery) sendDuplicates() {
	d.sent.mu.Lock()
	requests := slices.Clone(d.sent.all)
	d.sent.mu.Unlock()
	type position struct {
		attempt, questions int
		state              string
		isQueued           bool
	}
	positions := func() (all [2]position) {
		for i, name := range []string{d.form, d.form + ".s"} {
			run, _ := d.GetRun(d.Context(), d.conversation(), d.id(name)) // most jobs have no step
			all[i] = position{int(run.Attempt), len(run.Questions), string(run.State), run.Queued}
		}
		return all
	}
	before := positions()
	for _, r := range requests {
		r.Body, r.Close = get(r.GetBody()), true
		age, _ := strconv.ParseInt(r.Header.Get(status.HeaderAge), 10, 64) // a new request has none
		duplicate := r.Clone(context.Background())
		duplicate.Header.Set(status.HeaderAge, fmt.Sprint(age+time.Since(r.at).Milliseconds()))
		_ = get(http.DefaultTransport.RoundTrip(duplicate)).Body.Close()
		if after := positions(); after != before {
			d.Fatalf("a duplicate of %s %s has changed %+v to %+v", r.Method, r.URL.Path, before, after)
		}
	}
}
