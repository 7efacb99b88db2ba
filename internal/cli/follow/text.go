package follow

import (
	"bufio"
	"context"
	"hash/crc32"
	"io"
	"maps"

	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/status"
)

// maxRuns bounds the runs that are remembered. A forgotten run that continues is printed again.
const maxRuns = 10_000

// TextPrinter prints statuses for people, and joins the deltas of runs.
type TextPrinter struct {
	source Source
	screen screen
	runs   map[string]*runView
	uses   int
	hadGap bool // a run may lack deltas even though its start was seen
}

// runView records what has been printed of a run.
type runView struct {
	id        string
	parts     map[string]*partView
	questions map[string]bool // those printed in this attempt
	complete  bool            // no earlier text is missing
	upTo      uint64          // deltas up to this sequence were printed from the stored run
	lastUse   int
	// Unless the run allows replacing, a delta's replace is the worker's own field.
	canReplace, checkedReplace bool
}

type partView struct {
	length   int
	checksum uint32
	filter   termtext.Filter
}

// NewTextPrinter returns a printer that gets missing run text from source. The caller must call
// Flush at the end.
func NewTextPrinter(out io.Writer, source Source) *TextPrinter {
	return &TextPrinter{source: source, screen: screen{out: bufio.NewWriter(out)}, runs: map[string]*runView{}}
}

// Flush prints all waiting text and finishes the last line.
func (p *TextPrinter) Flush() error {
	p.screen.line("")
	return p.screen.flush()
}

func (p *TextPrinter) gap(reset bool) {
	p.hadGap = true
	for _, run := range p.runs {
		run.complete = false
		if reset {
			run.upTo = 0
		}
	}
}

func (p *TextPrinter) view(id string) *runView {
	p.uses++
	if len(p.runs) >= maxRuns {
		maps.DeleteFunc(p.runs, func(_ string, run *runView) bool { return p.uses-run.lastUse > maxRuns/2 })
	}
	if p.runs[id] == nil {
		p.runs[id] = &runView{id: id, parts: map[string]*partView{}, questions: map[string]bool{}}
	}
	p.runs[id].lastUse = p.uses
	return p.runs[id]
}

func (p *TextPrinter) print(ctx context.Context, e entry) error {
	m := parseMessage(e.Status)
	if !status.ValidRunID(m.run) {
		p.screen.lineWhenFree(m.describe())
		return p.screen.flush()
	}
	if m.event == "deleted" { // there is nothing to load, and a new run may take the id
		delete(p.runs, m.run)
		p.screen.line(m.describe())
		return p.screen.flush()
	}
	run := p.view(m.run)
	var stored status.Run
	if !run.complete && (!m.beginsText() || p.hadGap) {
		var err error
		if stored, err = p.load(ctx, run.id); err != nil {
			return err
		}
	}
	if err := p.learnReplace(ctx, run, m, stored); err != nil {
		return err
	}
	if m.beginsText() {
		p.screen.line(m.describe())
		if e.Seq > run.upTo {
			clear(run.parts)
			clear(run.questions)
		}
		p.printStored(run, stored)
	} else {
		p.printStored(run, stored)
		p.printInRun(run, e.Seq, m)
	}
	return p.screen.flush()
}

func (p *TextPrinter) printInRun(run *runView, seq uint64, m message) {
	switch part := m.text("append"); {
	case m.event == "asked":
		if id := m.metadata.text("question"); seq > run.upTo || !run.questions[id] {
			run.questions[id] = true
			p.screen.line(m.describe())
		}
	case m.event != "":
		p.screen.line(m.describe())
	case part == "":
		p.screen.lineWhenFree(m.describe())
	case seq <= run.upTo:
	case m.mayReplace() && run.canReplace:
		p.setText(run, part, m.text("text"))
	default:
		p.appendText(run, part, m.text("text"))
	}
}

func (r *runView) label(part string) string { return termtext.Line("[" + r.id + "/" + part + "] ") }

func (p *TextPrinter) appendText(run *runView, name, text string) {
	if run.parts[name] == nil {
		run.parts[name] = &partView{}
	}
	part := run.parts[name]
	part.length += len(text)
	part.checksum = crc32.Update(part.checksum, crc32.IEEETable, []byte(text))
	p.screen.stream(run.label(name), part.filter.Next(text))
}

// setText prints a part's whole text, or only the rest if it continues what has been printed.
func (p *TextPrinter) setText(run *runView, name, text string) {
	switch part := run.parts[name]; {
	case part == nil:
	case len(text) >= part.length && crc32.ChecksumIEEE([]byte(text[:part.length])) == part.checksum:
		text = text[part.length:]
	default:
		p.screen.line(run.label(name) + "(replaced)")
		delete(run.parts, name)
	}
	p.appendText(run, name, text)
}
