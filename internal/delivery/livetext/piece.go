package livetext

import (
	"encoding/json/jsontext"
	"iter"
	"strconv"
	"unicode/utf8"
)

// Piece is the content of a text message.
type Piece struct {
	Subject   string
	Run, Part string
	Text      string
	Replace   bool
	Omitted   int // with Replace, the bytes before Text that are not sent
}

// Payload returns the message's JSON.
func (p Piece) Payload() []byte {
	const overheadBytes = 64
	b := make([]byte, 0, len(p.Run)+len(p.Part)+len(p.Text)+overheadBytes)
	b, _ = jsontext.AppendQuote(append(b, `{"run":`...), p.Run) // all three were decoded from JSON
	b, _ = jsontext.AppendQuote(append(b, `,"append":`...), p.Part)
	b, _ = jsontext.AppendQuote(append(b, `,"text":`...), p.Text)
	if p.Replace {
		b = append(b, `,"replace":true`...)
	}
	if p.Omitted > 0 {
		b = strconv.AppendInt(append(b, `,"omitted":`...), int64(p.Omitted), 10)
	}
	return append(b, '}')
}

// Split yields pieces of whole characters, with at most maxBytes of text each, that have the same effect as p.
func (p Piece) Split(maxBytes int) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		for len(p.Text) > maxBytes {
			end := maxBytes
			for !utf8.RuneStart(p.Text[end]) {
				end--
			}
			first := p
			first.Text = p.Text[:end]
			if !yield(first) {
				return
			}
			p = Piece{Subject: p.Subject, Run: p.Run, Part: p.Part, Text: p.Text[end:]}
		}
		yield(p)
	}
}
