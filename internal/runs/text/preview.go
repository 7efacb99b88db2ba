package text

import (
	"iter"
	"maps"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
)

// headBytes is enough of a part's beginning to tell prose from data.
const headBytes = 16

// Preview is a line that shows what a run has produced.
type Preview struct {
	Text string `json:"text"`
	Seq  uint64 `json:"seq,omitempty"` // sequence in STATUS of its last delta, or of the start; 0 if unknown
}

// previewer follows the ends of a run's parts.
type previewer struct {
	ends   map[string]*partEnd
	newest *partEnd // the readable part that was written last
	seq    uint64
}

type partEnd struct {
	head     string // without leading white space
	readable bool
	tail     []byte
	codes    termtext.Stripper // a terminal code may be split over deltas, or begin before tail
}

func (p *previewer) add(part, text string, replace bool, seq uint64) {
	end := p.ends[part]
	if end == nil {
		if p.ends == nil {
			p.ends = map[string]*partEnd{}
		}
		end = &partEnd{}
		p.ends[part] = end
	}
	if replace {
		*end = partEnd{}
	}
	text = end.codes.Replace(text, asCarriageReturn)
	if len(end.head) < headBytes {
		head := strings.TrimLeft(end.head+text, " \t\r\n")
		end.head = strings.Clone(head[:min(len(head), headBytes)])
		end.readable = shorten.Readable(end.head)
	}
	if !end.readable && len(end.head) == headBytes {
		end.tail = nil
		return
	}
	const keep = shorten.PreviewBytes + 1 // one more shows that the text is longer
	end.tail = append(end.tail, text[max(len(text)-keep, 0):]...)
	if len(end.tail) > 2*keep {
		end.tail = append(end.tail[:0], end.tail[len(end.tail)-keep:]...)
	}
	if end.readable {
		p.newest = end
		p.seq = seq
	}
}

// asCarriageReturn keeps the effect of the codes with which a line is drawn again.
func asCarriageReturn(control []byte) string {
	switch string(control) {
	case "G", "0G", "1G", "2K":
		return "\r"
	}
	return ""
}

// Preview returns the end of the newest readable part, or else the title.
func (t *Text) Preview(title string) Preview {
	p := &t.previewer
	if p.newest == nil || !p.newest.readable {
		return Preview{shorten.Beginning(title), p.seq}
	}
	return Preview{shorten.End(string(p.newest.tail)), p.seq}
}

// PreviewOfEnds returns the preview of a text from its first chunk and its last ones. It ignores
// the parts that are not in the first, because only its beginning shows that a part is not data.
func PreviewOfEnds(first Chunk, last iter.Seq[Chunk], title string) Preview {
	t := New(nil)
	t.Load(first)
	for _, end := range t.previewer.ends {
		end.tail = nil
		end.codes = termtext.Stripper{}
	}
	t.previewer.newest = nil
	for c := range last {
		c.Parts = maps.Clone(c.Parts)
		maps.DeleteFunc(c.Parts, func(part, _ string) bool { return t.Parts[part] == nil && !c.replaces(part) })
		t.Load(c)
	}
	return t.Preview(title)
}

// Begin records the sequence at which an attempt has started, for Preview.Seq.
func (t *Text) Begin(seq uint64) { t.previewer.seq = seq }
