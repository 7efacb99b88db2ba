package redact

import (
	"io"
	"regexp"
)

const (
	// maxReleasedBytes is the most of a secret's beginning that Release can reveal.
	maxReleasedBytes = 3
	// minCutCharacters is the length from which the beginning of a secret at the very end is hidden.
	minCutCharacters = 16
)

// styleCode sets a colour or a style, or clears the line, which grep does after each colour.
var styleCode = regexp.MustCompile(`\x1b(\[[0-9;:]*[mK]|\(B)`)

// Stream is Secrets.Text for text that arrives in pieces. It holds back only an end that may be
// the beginning of a secret. A result is valid until the next call.
type Stream struct {
	secrets  *Secrets
	links    bool
	pending  []byte
	hidden   int // bytes of pending that the last Hidden stands for
	released int // bytes of pending that Release has returned
	out      []byte
}

// NewStream returns a stream, which is not safe for concurrent use. Unlike Text, it also hides the
// tokens of read-only links: a program's output has them by accident, and an argument on purpose.
func (s *Secrets) NewStream() *Stream { return &Stream{secrets: s, links: true} }

// Next returns what can be published once the piece has arrived.
func (s *Stream) Next(piece []byte) []byte {
	s.pending = append(s.pending, piece...)
	return s.scan(false)
}

// End returns the rest.
func (s *Stream) End() []byte { return s.scan(true) }

// Release returns what is held back if that is only a few bytes, such as the last letter of a
// prompt. Call it when the text pauses. If they do begin a secret, its remainder is still hidden.
func (s *Stream) Release() []byte {
	if len(styleCode.ReplaceAll(s.pending, nil)) > min(maxReleasedBytes, s.secrets.shortest/2) {
		return nil
	}
	rest := s.pending[max(s.hidden, s.released):]
	s.released = len(s.pending)
	return rest
}

func (s *Stream) scan(final bool) []byte {
	text := s.pending
	out := s.out[:0]
	i := 0
	done := max(s.hidden, s.released)
	for ; i < len(text); i++ {
		if i+1 < len(text) && !s.secrets.beginnings[text[i]][text[i+1]] {
			continue
		}
		found := s.secrets.find(text[i:], final, s.links)
		if found.incomplete && !final {
			break
		}
		if found.length == 0 {
			continue
		}
		if i >= s.hidden { // overlapping secrets share one Hidden
			out = append(append(out, text[min(done, i):i]...), Hidden...)
		}
		s.hidden = max(s.hidden, i+found.length)
		for _, code := range styleCode.FindAll(text[min(max(done, i), s.hidden):s.hidden], -1) {
			out = append(out, code...) // the text after the secret keeps its colour
		}
		done = max(done, s.hidden)
	}
	s.out = append(out, text[min(done, i):i]...)
	s.pending = append(text[:0], text[i:]...)
	s.hidden = max(s.hidden-i, 0)
	s.released = max(s.released-i, 0)
	return s.out
}

// TextWithoutLinks is like Text, and also hides the tokens of read-only links.
func (s *Secrets) TextWithoutLinks(text string) string {
	stream := Stream{secrets: s, links: true, pending: []byte(text)}
	return string(stream.End())
}

// NewReader hides in r what Text hides.
func (s *Secrets) NewReader(r io.Reader) io.Reader {
	return &reader{from: r, stream: &Stream{secrets: s}}
}

type reader struct {
	from   io.Reader
	stream *Stream
	ready  []byte
	err    error // of from
}

func (r *reader) Read(p []byte) (n int, err error) {
	for len(r.ready) == 0 && len(p) > 0 {
		if r.err == nil {
			n, r.err = r.from.Read(p)
			r.ready = r.stream.Next(p[:n])
		} else {
			r.ready = r.stream.End()
			if len(r.ready) == 0 {
				return 0, r.err
			}
		}
	}
	n = copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}
