package runop

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"unique"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

const (
	// streamAfterBytes is how much of one part StreamPages reads before it begins to write.
	streamAfterBytes = 256 << 10
	writeBytes       = 32 << 10
)

// StreamPages is JoinPages for a server. It returns a reply of one page as it is. Otherwise it
// writes the run and a line feed to w, and returns nil. An error may follow a partial write.
//
// The first long part is written as its pages arrive. Pages interleave the parts, so the others
// are held until the last page, in memory that concurrent readers of the same text share. So are
// all parts of a run that allows replacements, whose pages may be gone before a slow reader asks.
func StreamPages(w io.Writer, reply []byte, next func(cursor string) ([]byte, error)) (whole []byte, err error) {
	first, err := strictjson.Read(reply)
	if err != nil || first["more"] == nil {
		return reply, err
	}
	s, err := newTextStream(w, first)
	if err == nil {
		err = eachPage(first, next, s.add)
	}
	if err != nil {
		return nil, err
	}
	return nil, s.finish()
}

// textStream writes a run as JSON. out keeps the first write error for Flush.
type textStream struct {
	out     *bufio.Writer
	prefix  []byte // precedes the name of the next part
	holdAll bool
	current string // the part whose string is open; empty before the first
	held    map[string]heldText
}

// heldText is the text of a part as JSON, without the quotes.
type heldText struct {
	pieces []unique.Handle[string]
	size   int
}

func newTextStream(w io.Writer, first map[string]json.RawMessage) (*textStream, error) {
	fields := maps.Clone(first)
	delete(fields, "more")
	delete(fields, "parts")
	head, err := strictjson.WithFields([]byte("{}"), fields)
	if err == nil {
		head, err = strictjson.WithFields(head, map[string]json.RawMessage{"parts": []byte("{}")})
	}
	if err != nil {
		return nil, err
	}
	return &textStream{
		out: bufio.NewWriterSize(w, writeBytes), prefix: head[:len(head)-len("}}")],
		holdAll: string(first["replace"]) == "true", held: map[string]heldText{},
	}, nil
}

func (s *textStream) add(object json.RawMessage) error {
	page, err := strictjson.Read(object)
	for name, quoted := range page {
		text := quoted[1 : len(quoted)-1]
		if name == s.current {
			_, _ = s.out.Write(text)
			continue
		}
		h := s.held[name]
		s.held[name] = heldText{append(h.pieces, unique.Make(string(text))), h.size + len(text)}
		if s.current == "" && !s.holdAll && s.held[name].size >= streamAfterBytes {
			s.begin(name)
		}
	}
	return cmp.Or(err, s.out.Flush())
}

// begin writes a part's name and its text so far.
func (s *textStream) begin(name string) {
	quoted, _ := strictjson.Encode(name) // a string always encodes
	_, _ = s.out.Write(slices.Concat(s.prefix, quoted, []byte(`:"`)))
	for _, piece := range s.held[name].pieces {
		_, _ = s.out.WriteString(piece.Value())
	}
	delete(s.held, name)
	s.current = name
	s.prefix = []byte(`",`)
}

func (s *textStream) finish() error {
	for _, name := range slices.Sorted(maps.Keys(s.held)) {
		s.begin(name)
	}
	end := `"`
	if s.current == "" { // the reader may see none of the parts
		end = string(s.prefix)
	}
	_, _ = s.out.WriteString(end + "}}\n")
	return s.out.Flush()
}
