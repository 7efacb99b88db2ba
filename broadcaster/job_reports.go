package broadcaster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
	"github.com/statuswire/statuswire/status"
)

// statusOverheadBytes is added to the size of each unsent status, so that their number is bounded too.
const statusOverheadBytes = 256

// Part returns the writer for the named part of the job's output. Write neither waits nor fails, and
// small writes are merged. If text is left out, because there is too much, the part says where.
func (j *Job) Part(name string) io.Writer { return j.reports.part(name) }

// Stream writes a whole stream, such as a model's answer, to a part, and returns its text. It returns
// an error if the job was told to stop meanwhile, even if the stream has simply ended. Open the stream
// with the work's context, so that it does end.
func (j *Job) Stream(part string, pieces iter.Seq2[string, error]) (string, error) {
	var whole strings.Builder
	var streamErr error
	for piece, err := range pieces {
		streamErr = err
		if err != nil || j.ctx.Err() != nil {
			break
		}
		fmt.Fprint(j.Part(part), piece)
		whole.WriteString(piece)
	}
	if err := j.checkGoesOn(); err != nil {
		j.setUnfinished(err)
		return whole.String(), err
	}
	return whole.String(), streamErr
}

// Replace replaces the text of a part.
func (j *Job) Replace(name, text string) { j.reports.part(name).replace(text) }

// LogHandler is as for Run.
func (j *Job) LogHandler(opts *slog.HandlerOptions) slog.Handler {
	return slog.NewTextHandler(j.Part(jobclaim.LogPart), opts)
}

// Progress is as for Run.
func (j *Job) Progress(description string, done, total int) {
	j.reports.progress.report(description, done, total)
}

// Publish sends a status that belongs to the job, without waiting. A text that is too long is cut, and
// a rejection is logged.
func (j *Job) Publish(m status.Message) {
	m.Text = strings.ToValidUTF8(m.Text, "\uFFFD")
	m.Metadata = slices.Clone(m.Metadata)
	if first := firstStatusOf(m.Text); len(first) < len(m.Text) {
		m.Text = first + "…"
	}
	j.reports.add(m)
}

// flushBriefly lets the reports so far precede a request, unless the server does not take them.
func (j *Job) flushBriefly(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, j.publisher.opts.Timeout/3)
	defer cancel()
	j.reports.flush(ctx)
}

func (j *Job) report(ctx context.Context, s apiclient.Status) error { return j.claim.Publish(ctx, s) }

func (j *Job) storedBytes(ctx context.Context, part string) int {
	if j.Attempt() <= 1 {
		return 0
	}
	return j.publisher.storedBytes(ctx, j.conversation, j.began, j.id, part)
}

func (j *Job) logger() *slog.Logger {
	return runLogger(j.conversation, j.id, j.claim.Dismissal() != nil)
}

// jobReports has all that a job sends in the background.
type jobReports struct {
	job      *Job
	progress *progress
	statuses *reporter
	schedule textbuffer.Schedule // of its parts
	rejected sync.Once

	mu          sync.Mutex // guards the fields below
	parts       []*backgroundPart
	unsent      []status.Message
	unsentBytes int
	omitted     int // statuses after unsent that did not fit
}

func (r *jobReports) init(j *Job) {
	ctx := j.claim.Context()
	r.schedule = j.publisher.sender.Pace.NewSchedule()
	r.job = j
	r.progress = newProgress(ctx, j)
	r.statuses = newReporter(ctx, spacedBy(0), r.sendStatuses)
}

func (r *jobReports) part(name string) *backgroundPart {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.parts, func(p *backgroundPart) bool { return p.name == name }); i >= 0 {
		return r.parts[i]
	}
	category := cmp.Or(r.job.opts.Category, defaultCategory)
	p := newBackgroundPart(r.job.claim.Context(), r.job, name, category, r.schedule)
	p.tailBytes = jobTailBytes
	r.parts = append(r.parts, p)
	return p
}

func (r *jobReports) allParts() []*backgroundPart {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.parts
}

func (r *jobReports) add(m status.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unsentBytes > maxUnsentBytes {
		r.omitted++
		return
	}
	r.unsent = append(r.unsent, m)
	r.unsentBytes += len(m.Text) + len(m.Metadata) + statusOverheadBytes
	r.statuses.changed()
}

func (r *jobReports) sendStatuses(ctx context.Context) {
	r.mu.Lock()
	unsent := r.unsent
	if r.omitted > 0 {
		unsent = append(unsent, status.Message{Category: "info", Text: fmt.Sprintf("[… %d statuses omitted]", r.omitted)})
	}
	r.unsent = nil
	r.unsentBytes = 0
	r.omitted = 0
	r.mu.Unlock()
	for _, m := range unsent {
		if err := r.job.report(ctx, apiclient.Status{Message: m}); err != nil {
			r.rejected.Do(func() { r.job.logger().Warn("cannot publish a status of a job", "error", err) })
		}
	}
}

func (r *jobReports) flush(ctx context.Context) {
	r.statuses.flush(ctx)
	r.progress.flush(ctx)
	for _, p := range r.allParts() {
		p.flush(ctx)
	}
}

// finish is the last flush.
func (r *jobReports) finish(ctx context.Context) {
	r.flush(ctx)
	r.statuses.close()
	r.progress.close()
	for _, p := range r.allParts() {
		p.close()
		p.finish(ctx)
	}
}
