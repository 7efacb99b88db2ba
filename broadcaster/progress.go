package broadcaster

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	progressInterval    = 250 * time.Millisecond
	maxDescriptionBytes = 4 << 10
)

// Progress reports that done of total items are finished, as a status such as "Rows: 3 of 10" in the
// category "progress", with an estimate of the remaining time. A total of 0 means that it is unknown.
//
// Call it as often as you like: it neither waits nor fails. It sends at most four statuses a second,
// and the last value is sent before the run ends.
func (r *Run) Progress(description string, done, total int) {
	r.progress.report(description, done, total)
}

// progress is the latest value of Run.Progress.
type progress struct {
	*reporter
	target reportTarget
	warn   sync.Once

	mu          sync.Mutex // guards the fields below
	description string
	done, total int
	// The estimate goes by the items since the count began, which a resumed run does above zero.
	firstDone       int
	firstAt, lastAt time.Time
}

func newProgress(ctx context.Context, target reportTarget) *progress {
	p := &progress{target: target}
	p.reporter = newReporter(ctx, spacedBy(progressInterval), p.sendLatest)
	return p
}

func (p *progress) report(description string, done, total int) {
	defer p.changed()
	done = max(done, 0)
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	looksLikeNewCount := description != p.description || done <= p.firstDone+1
	hasRestarted := done < p.done && looksLikeNewCount
	if p.firstAt.IsZero() || hasRestarted {
		p.firstDone = done
		p.firstAt = now
	}
	p.description = description
	p.done = done
	p.total = total
	p.lastAt = now
}

func (p *progress) sendLatest(ctx context.Context) {
	err := p.target.report(ctx, apiclient.Status{Message: p.message()})
	if err != nil { // the next value replaces a lost one
		p.warn.Do(func() { p.target.logger().Warn("cannot report the progress of a run", "error", err) })
	}
}

func (p *progress) message() status.Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	tenths := func(seconds float64) float64 { return math.Round(seconds*10) / 10 }
	elapsed := p.lastAt.Sub(p.firstAt).Seconds()
	text := fmt.Sprint(p.done)
	fields := map[string]any{"step": p.done, "elapsed_seconds": tenths(elapsed)}
	if p.total > 0 && p.done <= p.total {
		text = fmt.Sprint(p.done, " of ", p.total)
		fields["total_steps"] = p.total
		if counted := p.done - p.firstDone; counted > 0 {
			fields["remaining_seconds"] = tenths(elapsed / float64(counted) * float64(p.total-p.done))
		}
	}
	if p.description != "" {
		text = shorten.Text(strings.ToValidUTF8(p.description, "\uFFFD"), maxDescriptionBytes) + ": " + text
	}
	metadata, _ := json.Marshal(fields) // finite numbers always encode
	return status.Message{Category: "progress", Text: text, Metadata: metadata}
}
