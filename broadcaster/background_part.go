package broadcaster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/jobclaim"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
	"github.com/statuswire/statuswire/status"
)

const (
	// logHeadBytes leaves most of the server's default limit, 4 MB, to the run's other parts.
	logHeadBytes = 1 << 20
	// jobTailBytes fits into one status unless it needs many escapes.
	jobTailBytes = 56 << 10
	// maxUnsentBytes is how much waits for the server, of one part or of a job's statuses.
	maxUnsentBytes = 16 << 20
)

// backgroundPart is a part whose writes neither wait nor fail: a log, or any part of a job. It sends
// the beginning of the text as it is written, and keeps the end of the rest.
type backgroundPart struct {
	*reporter
	target    reportTarget
	name      string
	noun      string // for notices
	category  status.Category
	headBytes int
	tailBytes int

	// Only the sender uses these.
	unmeasured   bool   // earlier workers may have written to the part
	inLine       bool   // the part does not end with a line feed
	notice       string // to be sent before more text
	showsCut     bool
	lacksStorage bool // full run storage has rejected text
	ids          runop.DeltaIDs
	replaces     bool              // the next delta replaces the part
	unsettled    *apiclient.Status // the last delta, if it has had only temporary errors

	mu         sync.Mutex // guards the fields below
	pending    []byte
	headLeft   int // bytes of headBytes that are not sent yet
	isCut      bool
	tail       []byte // the end of the text after the cut
	cutBytes   int    // the length of that text
	finished   bool
	isReplaced bool // pending is a replacement that the sender has not seen yet
}

func newBackgroundPart(ctx context.Context, target reportTarget, name string, category status.Category, schedule textbuffer.Schedule) *backgroundPart {
	p := &backgroundPart{
		target:    target,
		name:      name,
		noun:      "text",
		category:  category,
		headBytes: math.MaxInt,
		tailBytes: maxDeltaBytes,
	}
	if name == jobclaim.LogPart {
		p.noun = "log"
		p.headBytes = logHeadBytes
		p.unmeasured = true
	}
	p.headLeft = p.headBytes
	p.reporter = newReporter(ctx, schedule, p.sendPending)
	return p
}

func (p *backgroundPart) replace(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = nil
	p.headLeft = p.headBytes
	p.isCut = false
	p.tail = nil
	p.cutBytes = 0
	p.isReplaced = true
	p.add([]byte(text))
}

func (p *backgroundPart) Write(record []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(record)
	return len(record), nil
}

// add is Write. p.mu must be held.
func (p *backgroundPart) add(record []byte) {
	if p.finished {
		return
	}
	p.isCut = p.isCut || len(p.pending)+len(record) > min(p.headLeft, maxUnsentBytes)
	if p.isCut {
		p.cutBytes += len(record)
		p.tail = append(p.tail, record[max(len(record)-p.tailBytes, 0):]...)
		if len(p.tail) > 2*p.tailBytes {
			p.tail = slices.Clone(p.tail[len(p.tail)-p.tailBytes:])
		}
	} else {
		p.pending = append(p.pending, record...)
	}
	p.changed()
}

// prepareDelta returns the next delta, which stays pending. It first applies a replacement, and cuts
// the part if the delta does not fit.
func (p *backgroundPart) prepareDelta() (delta []byte, isCut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	end := deltaLength(p.pending)
	if p.isReplaced {
		p.isReplaced = false
		p.replaces = true
		p.showsCut = false
		p.inLine = false
		p.notice = ""
		if whole := string(p.pending); utf8.ValidString(whole) {
			end = len(firstStatusOf(whole))
		}
	}
	if end > p.headLeft {
		p.cutPending()
		end = 0
	}
	return p.pending[:end], p.isCut
}

// deltaLength returns how much of the text one delta takes. A long text is split after a line, if one
// fits. A character is never split.
func deltaLength(text []byte) int {
	end := min(len(text), maxDeltaBytes)
	if lineEnd := bytes.LastIndexByte(text[:end], '\n'); lineEnd >= 0 && end < len(text) {
		return lineEnd + 1
	}
	for i := max(end-utf8.UTFMax+1, 0); i < end; i++ {
		if !utf8.FullRune(text[i:end]) {
			return i
		}
	}
	return end
}

// cutPending moves the cut to before the pending text. p.mu must be held.
func (p *backgroundPart) cutPending() {
	if len(p.tail) == p.cutBytes {
		p.tail = slices.Concat(p.pending[max(len(p.pending)-p.tailBytes, 0):], p.tail)
	}
	p.isCut = true
	p.cutBytes += len(p.pending)
	p.pending = nil
}

func (p *backgroundPart) locked(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

// settle records the outcome of a delta, unless the part was replaced meanwhile.
func (p *backgroundPart) settle(do func()) {
	p.locked(func() {
		if !p.isReplaced {
			do()
		}
	})
}

func (p *backgroundPart) sendPending(ctx context.Context) {
	if p.unmeasured {
		stored := p.target.storedBytes(ctx, p.name)
		p.unmeasured = false
		p.settle(func() { p.headLeft -= stored })
	}
	// Text that arrives meanwhile waits for the next call, so that a flush ends.
	var due int
	p.locked(func() { due = len(p.pending) })
	for ctx.Err() == nil {
		delta, isCut := p.prepareDelta()
		if len(delta) == 0 && isCut && !p.showsCut {
			p.showsCut = true
			_ = p.append(ctx, "[… the "+p.noun+" is cut here]\n", nil) // finish adds another notice
		}
		if (len(delta) == 0 || due <= 0) && !p.replaces {
			return
		}
		err := p.append(ctx, p.notice, delta)
		if errors.Is(err, status.ErrRunLimit) {
			p.settle(p.cutPending)
			continue
		}
		p.notice = ""
		due -= len(delta)
		if err != nil {
			p.notice = jobclaim.GapNotice
		}
		p.settle(func() {
			p.pending = p.pending[len(delta):]
			p.headLeft -= len(delta)
		})
	}
}

// append stores a notice, on a line of its own, and then text.
func (p *backgroundPart) append(ctx context.Context, notice string, text []byte) error {
	if p.unsettled != nil { // over NATS, the server would not let the run complete without it
		err := p.store(ctx, *p.unsettled)
		if p.unsettled != nil {
			return err
		}
	}
	if notice != "" && p.inLine {
		notice = "\n" + notice
	}
	text = bytes.ToValidUTF8(text, []byte("?"))
	m := status.Message{ID: p.ids.Next(), Category: p.category, Text: notice + string(text)}
	return p.store(ctx, apiclient.Status{Message: m, Append: p.name, Replace: p.replaces, MergedID: m.ID})
}

func (p *backgroundPart) store(ctx context.Context, m apiclient.Status) error {
	err := p.target.report(ctx, m)
	p.unsettled = nil
	p.replaces = false
	switch {
	case errors.Is(err, jobclaim.ErrStorageFull):
		p.lacksStorage = true
	case err == nil:
		p.inLine = m.Text != "" && m.Text[len(m.Text)-1] != '\n'
	case apiclient.Temporary(err), errors.Is(err, context.Canceled):
		p.unsettled = &m
	}
	return err
}

// finish stores as much of the text's end as the server takes. The reporter must be closed.
func (p *backgroundPart) finish(ctx context.Context) {
	var tail []byte
	var cutBytes int
	var wasFinished bool
	p.locked(func() {
		p.cutPending()
		tail = p.tail
		cutBytes = p.cutBytes
		wasFinished = p.finished
		p.finished = true
	})
	if wasFinished {
		return
	}
	isComplete := cutBytes == 0 && p.notice == ""
	if isComplete {
		return
	}
	err := p.appendTail(ctx, tail, cutBytes)
	if errors.Is(err, jobclaim.ErrMayBeStored) {
		err = p.append(ctx, jobclaim.GapNotice, nil)
	}
	lacksNotice := errors.Is(err, status.ErrRunLimit) || errors.Is(err, jobclaim.ErrMayBeStored)
	if lacksNotice || p.lacksStorage {
		m := status.Message{Category: "info", Text: "The " + p.noun + " is incomplete, because the run has reached its limit of text."}
		err = p.target.report(ctx, apiclient.Status{Message: m})
	}
	if err != nil {
		p.target.logger().Warn("a part of a run is incomplete", "part", p.name, "error", err)
	}
}

// appendTail stores a notice and the end of the cutBytes that were cut. It halves the tail until it fits.
func (p *backgroundPart) appendTail(ctx context.Context, tail []byte, cutBytes int) error {
	for size := p.tailBytes - 2*len(jobclaim.GapNotice); ; size = len(tail) / 2 {
		tail = lastLines(tail, size, len(tail) == cutBytes)
		notice := p.notice
		if omitted := cutBytes - len(tail); omitted > 0 {
			notice += fmt.Sprintf("[… %d bytes of output omitted]\n", omitted)
		}
		err := p.append(ctx, notice, tail)
		isTooLong := errors.Is(err, status.ErrRunLimit) || errors.Is(err, status.ErrTooLarge)
		if !isTooLong || len(tail) == 0 {
			return err
		}
	}
}

// lastLines returns at most size bytes of text. They begin with a line, or else with a character.
// isWhole says that text itself does.
func lastLines(text []byte, size int, isWhole bool) []byte {
	if isWhole && len(text) <= size {
		return text
	}
	text = text[max(len(text)-size, 0):]
	if _, rest, _ := bytes.Cut(text, []byte("\n")); len(rest) > 0 {
		return rest
	}
	for len(text) > 0 && !utf8.RuneStart(text[0]) {
		text = text[1:]
	}
	return text
}
